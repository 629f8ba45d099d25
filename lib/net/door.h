// The conventions of a cluster's door, which carries all connections over one port. A connection
// begins with a call for a port. Each port of the servers has a twin, an abstract Unix socket, and
// the door connects only to those. R228
#ifndef FANMILL_LIB_NET_DOOR_H_
#define FANMILL_LIB_NET_DOOR_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace fanmill {

inline constexpr size_t kDoorCallBytes = 10;
inline constexpr uint16_t kPortOfController = 0;

std::string DoorCall(uint16_t port);
// Returns the port, or nullopt if the bytes are no call of this version.
std::optional<uint16_t> ParseDoorCall(std::string_view bytes);

// Returns the name of the port's twin for the servers of this state directory.
std::string TwinOfPort(const std::string& state, uint16_t port);

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_DOOR_H_
