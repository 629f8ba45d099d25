#include "cli/fleet/launch/ports.h"

#include <netdb.h>
#include <sys/socket.h>

#include <memory>

#include "absl/strings/str_cat.h"
#include "lib/net/own_cluster.h"
#include "lib/os/file.h"

namespace fanmill::fleet {
namespace {

constexpr uint16_t kPortsOfParts = 7;  // from the controller's on; the lanes look for free ones
constexpr uint16_t kLastPort = 31000;  // above are the ports that the kernel gives to clients

bool AllAreFree(const std::string& host, uint16_t first) {
  for (uint16_t port = first; port < first + kPortsOfParts; ++port) {
    if (!CanListen(host, port)) return false;
  }
  return true;
}

}  // namespace

bool CanListen(const std::string& host, uint16_t port) {
  addrinfo hints = {};
  hints.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &found) != 0) return false;
  const std::unique_ptr<addrinfo, decltype(&freeaddrinfo)> owner(found, freeaddrinfo);
  const FileDescriptor probe(socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const int reuse = 1;  // a port whose last connections have just ended is free
  setsockopt(probe.get(), SOL_SOCKET, SO_REUSEADDR, &reuse, sizeof reuse);
  return bind(probe.get(), found->ai_addr, found->ai_addrlen) == 0;
}

bool IsOwnHost(const std::string& host) { return CanListen(host, 0); }

absl::StatusOr<uint16_t> FreePort(const std::string& host) {
  if (!IsOwnHost(host)) {
    return absl::InvalidArgumentError(absl::StrCat(
        host, " is not an address of this machine; to list its addresses: ip address"));
  }
  for (uint16_t port = kControlPort; port <= kLastPort; port += kPortsOfCluster) {
    if (AllAreFree(host, port)) return port;
  }
  return absl::UnavailableError(absl::StrCat("no free ports for a cluster at ", host, ": ports ",
                                             kControlPort, ", ", kControlPort + kPortsOfCluster,
                                             " and so on to ", kLastPort,
                                             " are in use; choose with --port"));
}

}  // namespace fanmill::fleet
