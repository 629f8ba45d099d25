// Lists of hosts as users write them, in the forms of Slurm and GNU parallel.
#ifndef FANMILL_FLEET_HOSTS_HOST_LIST_H_
#define FANMILL_FLEET_HOSTS_HOST_LIST_H_

#include <cstddef>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "fleet/hosts/host.h"

namespace fanmill::fleet {

inline constexpr size_t kListedHostsMax = 5000;

// Appends the hosts of a line such as "node[01-16],gpu1:4,8/big setup='module load x'". The
// settings apply to all hosts of the line. An error is a sentence for the user.
absl::Status AppendHostList(std::string_view line, std::vector<Host>& hosts);

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_HOSTS_HOST_LIST_H_
