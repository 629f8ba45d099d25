#include "fleet/launch/ports.h"

#include <sys/socket.h>
#include <sys/un.h>

#include <cerrno>

#include "absl/strings/str_cat.h"
#include "lib/net/free_ports.h"
#include "lib/net/listener.h"
#include "lib/net/own_cluster.h"
#include "lib/os/file.h"

namespace fanmill::fleet {
namespace {

constexpr uint16_t kPortsOfParts = 7;  // from the controller's on; the lanes look for free ones
constexpr uint16_t kLastPort = 31000;  // above are the ports that the kernel gives to clients

// Returns false if another process is starting a cluster there. The claim is the name of an
// abstract socket, which all users see. It lasts until the next call, or until this process ends.
bool ClaimPort(const std::string& host, uint16_t port) {
  static FileDescriptor claim;
  claim = FileDescriptor(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_un name = {AF_UNIX, {}};
  absl::StrCat("fanmill-", port, "-", host).copy(name.sun_path + 1, sizeof name.sun_path - 1);
  return bind(claim.get(), reinterpret_cast<sockaddr*>(&name), sizeof name) == 0 ||
         errno != EADDRINUSE;
}

}  // namespace

bool IsOwnHost(const std::string& host) { return CanListen(host, 0, 1); }

bool IsOpenHere(uint16_t port) { return SomebodyListens({"127.0.0.1", port, ""}); }

absl::StatusOr<uint16_t> FreePort(const std::string& host, uint16_t taken) {
  if (!IsOwnHost(host)) {
    return absl::InvalidArgumentError(
        absl::StrCat(host,
                     " is not an address of this machine; to list its addresses: ip address. For "
                     "the address of a NAT, pass --door NAME:PORT instead"));
  }
  for (uint16_t port = kControlPort; port <= kLastPort; port += kPortsOfCluster) {
    if (taken >= port && taken < port + kPortsOfCluster) continue;
    if (ClaimPort(host, port) && CanListen(host, port, kPortsOfParts)) return port;
  }
  return absl::UnavailableError(absl::StrCat("no free ports for a cluster at ", host, ": ports ",
                                             kControlPort, ", ", kControlPort + kPortsOfCluster,
                                             " and so on to ", kLastPort,
                                             " are in use; choose with --port"));
}

}  // namespace fanmill::fleet
