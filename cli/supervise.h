// The subcommand `fanmill supervise`.
#ifndef FANMILL_CLI_SUPERVISE_H_
#define FANMILL_CLI_SUPERVISE_H_

#include "cli/base/command.h"

namespace fanmill::cli {

void AddSupervise(CommandSpec& app);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_SUPERVISE_H_
