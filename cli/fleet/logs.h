// Finds and prints the log of a host, a job or a local process of a cluster.
#ifndef FANMILL_CLI_FLEET_LOGS_H_
#define FANMILL_CLI_FLEET_LOGS_H_

#include <string>

namespace fanmill::cli {

struct ClusterLog {
  std::string state;  // the directory of the cluster
  std::string name;
  std::string ssh;  // empty: the command of `fanmill up`
};

// Returns true if the cluster has a host or a log file with that name.
bool IsKnown(const ClusterLog& log);
// Prints the log, or the names of all logs if the name is empty. Returns the exit code.
int PrintClusterLog(const ClusterLog& log);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_FLEET_LOGS_H_
