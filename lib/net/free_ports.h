// Finds free TCP ports of this machine. It does not reserve them.
#ifndef FANMILL_LIB_NET_FREE_PORTS_H_
#define FANMILL_LIB_NET_FREE_PORTS_H_

#include <cstdint>
#include <string>

namespace fanmill {

inline constexpr int kPortsOfController = 2;

// Returns true if `count` ports from `first` on are free at this numeric address.
bool CanListen(const std::string& host, uint16_t first, int count);

// Returns a random free port to which a controller can return after a restart, or 0 if it finds
// none. The next port is free too. The kernel could give a port of its own range to any connection
// during the restart, so the ports lie outside that range where it leaves room.
uint16_t RandomControllerPort(const std::string& host);

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_FREE_PORTS_H_
