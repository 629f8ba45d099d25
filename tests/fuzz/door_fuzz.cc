// The first bytes at a door: only the exact call names a port. handshake_fuzz.cc covers the next
// ones.
#include "lib/core/check.h"
#include "lib/net/door.h"
#include "tests/fuzz/target.h"

namespace fanmill::fuzz {

std::vector<std::string> Samples() {
  return {DoorCall(kPortOfController), DoorCall(21002), DoorCall(65535)};
}

bool Holds(std::string_view input) {
  const std::string_view call = input.substr(0, kDoorCallBytes);
  const std::optional<uint16_t> port = ParseDoorCall(call);
  if (port.has_value()) FANMILL_CHECK(DoorCall(*port) == call);
  return port.has_value();
}

}  // namespace fanmill::fuzz
