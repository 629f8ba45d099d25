// Host: another machine that runs a worker.
#ifndef FANMILL_LIB_FLEET_HOST_H_
#define FANMILL_LIB_FLEET_HOST_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace fanmill::fleet {

struct Host {
  std::string name;    // the destination for ssh: "node1", "alice@node1"
  uint32_t slots = 0;  // 0: the default of the cluster

  // "node1 slots=8", as ParseHost reads it.
  std::string Line() const;
};

// Reads "node1 slots=8  # a comment". Returns nothing for a line without a host. An error is a
// sentence for the user.
absl::StatusOr<std::optional<Host>> ParseHost(std::string_view line);

// Refuses a host that is listed already.
absl::Status AppendHost(Host host, std::vector<Host>& hosts);

}  // namespace fanmill::fleet

#endif  // FANMILL_LIB_FLEET_HOST_H_
