#include "lib/net/free_ports.h"

#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstdio>
#include <fstream>
#include <memory>
#include <utility>

#include "lib/os/file.h"
#include "lib/os/process.h"

namespace fanmill {
namespace {

struct PortPairs {
  int first;  // It is odd, because a cluster at a multiple of 1000 claims that whole thousand.
  int count;
};
constexpr PortPairs kHighPairs = {61001, 2267};  // The kernel's range usually ends at 60999.
constexpr PortPairs kLowPairs = {10001, 999};    // The ports of tunnels begin at 12000.
constexpr int kPortDrawsMax = 100;

constexpr int kBacklog = 512;

// Returns an invalid descriptor with errno set if the port is not free.
FileDescriptor BindPort(const std::string& host, uint16_t port) {
  addrinfo hints = {};
  hints.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &found) != 0) {
    errno = EADDRNOTAVAIL;
    return FileDescriptor();
  }
  const std::unique_ptr<addrinfo, decltype(&freeaddrinfo)> owner(found, freeaddrinfo);
  FileDescriptor probe(socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  const int reuse = 1;  // a port whose last connections have just ended is free
  setsockopt(probe.get(), SOL_SOCKET, SO_REUSEADDR, &reuse, sizeof reuse);
  if (bind(probe.get(), found->ai_addr, found->ai_addrlen) != 0) return FileDescriptor();
  return probe;
}

}  // namespace

std::string ReadPortRange(const std::string& text, PortRange& range) {
  range = {};
  if (text == "any") return "";
  unsigned first = 0;
  unsigned last = 0;
  int used = 0;
  if (std::sscanf(text.c_str(), "%5u-%5u%n", &first, &last, &used) != 2 ||
      static_cast<size_t>(used) != text.size() || first == 0 || first > last || last > 65535) {
    return "invalid port range '" + text + "' (expected FIRST-LAST or any)";
  }
  range = {static_cast<uint16_t>(first), static_cast<uint16_t>(last)};
  return "";
}

std::optional<OpenPort> ListenWithin(const std::string& host, PortRange range) {
  for (int port = range.first; port <= range.last; ++port) {
    FileDescriptor socket = BindPort(host, port);
    if (socket.get() < 0 || listen(socket.get(), kBacklog) != 0) continue;
    sockaddr_in6 bound = {};  // Both families have the port at the same offset.
    socklen_t size = sizeof bound;
    getsockname(socket.get(), reinterpret_cast<sockaddr*>(&bound), &size);
    return OpenPort{std::move(socket), {host, ntohs(bound.sin6_port), ""}};
  }
  return std::nullopt;
}

bool CanListen(const std::string& host, uint16_t first, int count) {
  for (int port = first; port < first + count; ++port) {
    if (BindPort(host, port).get() < 0) return false;
  }
  return true;
}

uint16_t RandomControllerPort(const std::string& host) {
  int kernel_first = 0;
  int kernel_last = 0;
  std::ifstream("/proc/sys/net/ipv4/ip_local_port_range") >> kernel_first >> kernel_last;
  const PortPairs pairs = kernel_last < kHighPairs.first ? kHighPairs : kLowPairs;
  for (int draw = 0; draw < kPortDrawsMax; ++draw) {
    const uint16_t port = pairs.first + RandomId() % pairs.count * kPortsOfController;
    if (CanListen(host, port, kPortsOfController)) return port;
  }
  return 0;
}

}  // namespace fanmill
