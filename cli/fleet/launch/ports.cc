#include "cli/fleet/launch/ports.h"

#include "absl/strings/str_cat.h"
#include "lib/net/free_ports.h"
#include "lib/net/own_cluster.h"

namespace fanmill::fleet {
namespace {

constexpr uint16_t kPortsOfParts = 7;  // from the controller's on; the lanes look for free ones
constexpr uint16_t kLastPort = 31000;  // above are the ports that the kernel gives to clients

}  // namespace

bool IsOwnHost(const std::string& host) { return CanListen(host, 0, 1); }

absl::StatusOr<uint16_t> FreePort(const std::string& host) {
  if (!IsOwnHost(host)) {
    return absl::InvalidArgumentError(absl::StrCat(
        host, " is not an address of this machine; to list its addresses: ip address"));
  }
  for (uint16_t port = kControlPort; port <= kLastPort; port += kPortsOfCluster) {
    if (CanListen(host, port, kPortsOfParts)) return port;
  }
  return absl::UnavailableError(absl::StrCat("no free ports for a cluster at ", host, ": ports ",
                                             kControlPort, ", ", kControlPort + kPortsOfCluster,
                                             " and so on to ", kLastPort,
                                             " are in use; choose with --port"));
}

}  // namespace fanmill::fleet
