// The first bytes of a connection to a relay: the peer's bytes alone never admit it, and the
// verdict does not depend on how the bytes were split.
#include "lib/core/check.h"
#include "relay/gate/handshake.h"
#include "tests/fuzz/target.h"

namespace fanmill::fuzz {

std::vector<std::string> Samples() {
  std::string greeting = "\xff" + std::string(8, '\0') + "\x7f\3\1CURVE";
  greeting.resize(64);
  return {greeting + "\4\6\5READY", greeting + "\4\10\7WELCOME\4\6\5READY"};
}

bool Holds(std::string_view input) {
  input = input.substr(0, relay::Handshake::kPeerBytesMax + 1);
  relay::Handshake whole(true), split(true);
  whole.OnPeerBytes(input);
  for (const char& byte : input) split.OnPeerBytes({&byte, 1});
  FANMILL_CHECK(!whole.admitted() && whole.WhyRefused() == split.WhyRefused());
  whole.OnOwnBytes(input);
  for (const char& byte : input) split.OnOwnBytes({&byte, 1});
  FANMILL_CHECK(whole.admitted() == split.admitted());
  return whole.admitted();
}

}  // namespace fanmill::fuzz
