// fanmill dashboard: serves a live page of the cluster on this machine. It changes nothing there.
#ifndef FANMILL_CLI_DASHBOARD_DASHBOARD_H_
#define FANMILL_CLI_DASHBOARD_DASHBOARD_H_

#include "cli/base/command.h"

namespace fanmill::cli {

void AddDashboard(CommandSpec& app, CommandLine& line);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_DASHBOARD_DASHBOARD_H_
