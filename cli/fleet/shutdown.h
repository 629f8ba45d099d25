// The question before `fanmill shutdown` and `fanmill down`.
#ifndef FANMILL_CLI_FLEET_SHUTDOWN_H_
#define FANMILL_CLI_FLEET_SHUTDOWN_H_

#include "cli/base/command.h"

namespace fanmill::cli {

// Asks the user if other owners have unfinished batches, and returns false if the user objects. A
// script gets no question, even on a terminal. REQUIRES: Ctrl-C still ends the process.
bool ConfirmShutdown(const ClusterOptions& options);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_FLEET_SHUTDOWN_H_
