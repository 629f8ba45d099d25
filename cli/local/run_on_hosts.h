// fanmill run --hosts: runs one batch on a temporary cluster, whose servers end with this process.
// Nothing starts a lost worker again, and the run cannot be resumed.
#ifndef FANMILL_CLI_LOCAL_RUN_ON_HOSTS_H_
#define FANMILL_CLI_LOCAL_RUN_ON_HOSTS_H_

#include <string>
#include <vector>

#include "cli/local/run_options.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {

struct RunHosts {
  std::vector<std::string> lists;  // each is a list of hosts, or a file of such lists
  std::string ssh;
  std::string remote_env;
  bool tunnel = false;
  bool has_relative_slots = false;  // such as -j 50%

  // REQUIRES: `run` has the option --slots.
  void AddTo(CommandSpec& run);
};

// Returns the exit code.
int RunOnHosts(const CommandLine& line, const RunOptions& options, const RunHosts& hosts);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_LOCAL_RUN_ON_HOSTS_H_
