// fanmill run: a batch on this machine alone, in a cluster of its own inside this process.
#ifndef FANMILL_CLI_RUN_H_
#define FANMILL_CLI_RUN_H_

#include "cli/base/command.h"

namespace fanmill::cli {

void AddRun(CommandSpec& app, CommandLine& line);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_RUN_H_
