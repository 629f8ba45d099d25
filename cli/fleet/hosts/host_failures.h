// The last reason for which each host of a cluster got no worker. The file `host_failures` in the
// cluster's directory has a line for each: HOST REASON.
#ifndef FANMILL_CLI_FLEET_HOSTS_HOST_FAILURES_H_
#define FANMILL_CLI_FLEET_HOSTS_HOST_FAILURES_H_

#include <map>
#include <string>

#include "absl/status/status.h"

namespace fanmill::fleet {

using HostFailures = std::map<std::string, std::string>;  // the reason, by the host's name

HostFailures ReadHostFailures(const std::string& state);

// Replaces the entries of the hosts in `news`. An empty reason deletes the host's entry.
// REQUIRES: the caller has the cluster's record open.
absl::Status UpdateHostFailures(const std::string& state, const HostFailures& news);

}  // namespace fanmill::fleet

#endif  // FANMILL_CLI_FLEET_HOSTS_HOST_FAILURES_H_
