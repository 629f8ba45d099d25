// Where a new cluster can listen on this machine.
#ifndef FANMILL_FLEET_LAUNCH_PORTS_H_
#define FANMILL_FLEET_LAUNCH_PORTS_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"

namespace fanmill::fleet {

// A cluster at port N, a multiple of this number, uses ports N to N+999 alone: one rule for a
// firewall, and room for another cluster beside it.
inline constexpr uint16_t kPortsOfCluster = 1000;

// Whether the numeric address belongs to this machine.
bool IsOwnHost(const std::string& host);

// Returns true if a program listens at this port of the loopback address.
bool IsOpenHere(uint16_t port);

// Returns the first free port of a cluster at this numeric address: 21000, 22000 and so on.
// Processes that ask at the same time get different ports. The cluster leaves `taken` free.
absl::StatusOr<uint16_t> FreePort(const std::string& host, uint16_t taken = 0);

// Returns whether a cluster with its controller at `port` uses only the thousand from there on.
// Beside any other port, the parts take free ports.
constexpr bool HasOwnPorts(uint32_t port) {
  return port != 0 && port % kPortsOfCluster == 0 && port + kPortsOfCluster - 1 <= UINT16_MAX;
}

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_LAUNCH_PORTS_H_
