// Prepares the order of a batch of `submit` or `exec`, before the command reads any input. If an
// earlier batch may change files that it does not name, a command that waits anyway waits for that
// batch first. R194
#ifndef FANMILL_CLI_BATCH_FRESH_INPUTS_H_
#define FANMILL_CLI_BATCH_FRESH_INPUTS_H_

#include <string>

#include "absl/status/statusor.h"
#include "batch/options/sharing_options.h"
#include "lib/client/input_check.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {

struct InputUse {
  bool waits = false;        // The command waits for its batch.
  bool sends = false;        // It reads files for the tasks.
  bool sends_stdin = false;  // It reads its stdin for them.
};

// Writes the order to the spec, and checks stdin.
absl::StatusOr<client::InputCheck> PrepareOrder(client::Cluster& cluster,
                                                const SharingOptions& sharing, InputUse use,
                                                pb::Spec& spec);

// Returns a path of stdin, or "" if it is not a regular file with a name.
std::string PathOfStdin();

// Records the file that the tasks' stdin comes from, so that a retry notices a change. Does nothing
// if the path is not that of a regular file. R192
void RecordPipedFile(const std::string& path, pb::Spec& spec);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_FRESH_INPUTS_H_
