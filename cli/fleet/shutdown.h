// The common steps of `fanmill shutdown` and `fanmill down`.
#ifndef FANMILL_CLI_FLEET_SHUTDOWN_H_
#define FANMILL_CLI_FLEET_SHUTDOWN_H_

#include <functional>
#include <string>

#include "lib/terminal/command.h"

namespace fanmill::cli {

// Asks the user if other owners have unfinished batches, and returns false if the user objects. A
// script gets no question, even on a terminal. REQUIRES: Ctrl-C still ends the process.
bool ConfirmShutdown(const ClusterOptions& options);

// Asks for the shutdown until all have left, and shows the receipts. `timeout` empty: no limit.
// `silent` receives the members that did not confirm, for the caller to show; that caller also
// waits for the controller's end. `command`: what the user types for a shutdown. `repair`
// restarts dead servers, and is called several times a second.
int ShutDown(ClusterOptions options, bool now, const std::string& timeout,
             client::Members* silent = nullptr, const std::string& command = "fanmill shutdown",
             const std::function<void()>& repair = nullptr);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_FLEET_SHUTDOWN_H_
