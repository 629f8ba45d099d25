// Finds free TCP ports of this machine. Only ListenWithin reserves one.
#ifndef FANMILL_LIB_NET_FREE_PORTS_H_
#define FANMILL_LIB_NET_FREE_PORTS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "lib/net/address.h"
#include "lib/os/file.h"

namespace fanmill {

inline constexpr int kPortsOfController = 2;

struct PortRange {
  uint16_t first = 0;  // 0: any port that the kernel chooses
  uint16_t last = 0;
};
// Reads "FIRST-LAST" or "any". Returns what is wrong with the text, or "".
std::string ReadPortRange(const std::string& text, PortRange& range);
inline std::string CheckPortRange(const std::string& text) {
  PortRange range;
  return ReadPortRange(text, range);
}

struct OpenPort {
  FileDescriptor socket;
  Address address;
};
// Listens on the first free port of the range at this numeric address. Returns nullopt with errno
// set.
std::optional<OpenPort> ListenWithin(const std::string& host, PortRange range);

// Returns true if `count` ports from `first` on are free at this numeric address.
bool CanListen(const std::string& host, uint16_t first, int count);

// Returns a random free port to which a controller can return after a restart, or 0 if it finds
// none. The next port is free too. The kernel could give a port of its own range to any connection
// during the restart, so the ports lie outside that range where it leaves room.
uint16_t RandomControllerPort(const std::string& host);

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_FREE_PORTS_H_
