#include "lib/net/pace.h"

#include <fcntl.h>
#include <linux/sock_diag.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>

#include "lib/os/file.h"

namespace fanmill {
namespace {

constexpr Duration kOwnQueueMax = Millis(3);
constexpr uint64_t kMeasuredUsMin = 300'000;

// An option that the kernel lacks has only zeros.
template <class Value>
Value SocketOption(const FileDescriptor& socket, int level, int name) {
  Value value = {};
  socklen_t size = sizeof value;
  getsockopt(socket.get(), level, name, &value, &size);
  return value;
}

bool HasLocalPort(const FileDescriptor& socket, uint16_t port) {
  sockaddr_in6 address = {};  // IPv4 has its port at the same place.
  socklen_t size = sizeof address;
  return getsockname(socket.get(), reinterpret_cast<sockaddr*>(&address), &size) == 0 &&
         ntohs(address.sin6_port) == port;
}

}  // namespace

// The floor keeps the connection's share if another one fills the queue.
uint64_t NextPace(uint64_t pace, uint64_t speed, Duration queued) {
  if (queued <= kOwnQueueMax) return pace > 2 * speed ? kUnpaced : pace + pace / 100;
  if (pace >= kUnpaced) return speed;
  return std::clamp(pace - pace / 32, speed - speed / 10, speed + speed / 10);
}

void AdjustPace(int descriptor, uint16_t port) {
  const FileDescriptor socket(fcntl(descriptor, F_DUPFD_CLOEXEC, 0));  // Its owner may close it.
  const auto tcp = SocketOption<tcp_info>(socket, IPPROTO_TCP, TCP_INFO);
  if (tcp.tcpi_busy_time < kMeasuredUsMin || !HasLocalPort(socket, port)) return;
  const uint64_t speed = tcp.tcpi_bytes_acked * 1000 / (tcp.tcpi_busy_time / 1000) + 1;
  const uint64_t waiting = SocketOption<std::array<uint32_t, SK_MEMINFO_VARS>>(
      socket, SOL_SOCKET, SO_MEMINFO)[SK_MEMINFO_WMEM_ALLOC];
  // Packets may also wait for their pace, which does not lengthen the round trip.
  const Duration queued = std::min(Micros(waiting * 1'000'000 / speed),
                                   Micros(tcp.tcpi_rtt) - Micros(tcp.tcpi_min_rtt));
  const auto pace =
      static_cast<uint32_t>(std::min(NextPace(tcp.tcpi_max_pacing_rate, speed, queued), kUnpaced));
  setsockopt(socket.get(), SOL_SOCKET, SO_MAX_PACING_RATE, &pace, sizeof pace);
}

}  // namespace fanmill
