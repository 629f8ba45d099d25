#include "lib/net/free_ports.h"

#include <netdb.h>
#include <sys/socket.h>

#include <fstream>
#include <memory>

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

bool IsPortFree(const std::string& host, uint16_t port) {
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

}  // namespace

bool CanListen(const std::string& host, uint16_t first, int count) {
  for (int port = first; port < first + count; ++port) {
    if (!IsPortFree(host, port)) return false;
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
