// The options that say what runs the tasks of a batch: COMMAND for each task, or a tool.
#ifndef FANMILL_BATCH_OPTIONS_HANDLER_OPTIONS_H_
#define FANMILL_BATCH_OPTIONS_HANDLER_OPTIONS_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "batch/options/batch_options.h"
#include "lib/flags/command_spec.h"

namespace fanmill::cli {

void AddHandlerOptions(CommandSpec& app, BatchOptions& options);

// Returns an error if the handler cannot use an option, or the words of COMMAND.
absl::Status CheckHandlerWith(const BatchOptions& options, const std::vector<std::string>& command);

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OPTIONS_HANDLER_OPTIONS_H_
