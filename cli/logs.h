// fanmill logs: prints the log of a host, a Slurm job or a process on this machine.
#ifndef FANMILL_CLI_LOGS_H_
#define FANMILL_CLI_LOGS_H_

#include "lib/flags/command_spec.h"

namespace fanmill::cli {

void AddLogs(CommandSpec& app);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_LOGS_H_
