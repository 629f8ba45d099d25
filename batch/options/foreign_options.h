// Options that people bring from xargs, GNU parallel and sbatch.
#ifndef FANMILL_BATCH_OPTIONS_FOREIGN_OPTIONS_H_
#define FANMILL_BATCH_OPTIONS_FOREIGN_OPTIONS_H_

#include <string>

#include "absl/status/status.h"
#include "batch/options/batch_options.h"
#include "lib/flags/command_spec.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {

// Lets the command accept foreign options that mean exactly what one of its own means, or what it
// does anyway. Its help does not list them. REQUIRES: the command has its own options.
void AddForeignNames(CommandSpec& command);

// Returns an error if the words of `line` would do harm because xargs and parallel read them in
// another way. Not for a kept run, which goes on as it began.
absl::Status RefuseOtherMeaning(const CommandSpec& command, const CommandLine& line,
                                const BatchOptions& options);

// Returns how to do here what the foreign option does there, or "" if it is unknown. `word` is as
// the user typed it: -d, or --block=1M.
std::string InsteadOf(const std::string& word);

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OPTIONS_FOREIGN_OPTIONS_H_
