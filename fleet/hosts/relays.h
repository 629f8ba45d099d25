// The relays for hosts that cannot connect to the cluster's address: on a gateway, at the end of a
// tunnel through ssh, or at another address of this machine.
//
// The file `relays` in the cluster's directory has a line for the cluster, then one for each
// process on this machine, as in `pids`. Nothing watches them: the next start of their host starts
// those that have ended.
#ifndef FANMILL_FLEET_HOSTS_RELAYS_H_
#define FANMILL_FLEET_HOSTS_RELAYS_H_

#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "fleet/hosts/host.h"
#include "fleet/hosts/host_call.h"
#include "lib/core/instant.h"
#include "lib/net/address.h"

namespace fanmill::fleet {

// Starts `relay` on its gateway, unless it runs, and returns its address. A new one listens at
// `listen`, an address of the gateway. Sets `is_reached` once a login has succeeded.
absl::StatusOr<Address> StartGatewayRelay(const HostPlan& plan, const Host& relay,
                                          const std::string& listen, Duration patience,
                                          const LaunchHooks& hooks, bool& is_reached);

// Starts a relay at this address of this machine, unless one runs there.
absl::Status StartOwnRelay(const HostPlan& plan, const Address& listen);
// Returns the last error of that relay, or nothing.
std::string OwnRelayError(const HostPlan& plan, const Address& listen);

// Returns the address on the host at which its tunnel begins. It is the same at each start, because
// the worker outlives the tunnel.
Address TunnelEntrance(const HostPlan& plan, const Host& host);
// Starts the processes of the tunnel that do not run. Returns before the tunnel works.
absl::Status OpenTunnel(const HostPlan& plan, const Host& host);
// Returns true if the host has a tunnel from before the cluster's door.
bool MissesDoor(const HostPlan& plan, const Host& host);
void CloseTunnel(const HostPlan& plan, const Host& host);
// Returns the last error of the tunnel's processes, or nothing.
std::string TunnelError(const HostPlan& plan, const Host& host);

// Ends all relays and tunnels on this machine.
void StopOwnRelays(const std::string& state);

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_HOSTS_RELAYS_H_
