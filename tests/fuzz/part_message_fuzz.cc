// The messages that the meeting, the agent and the launcher of a gang receive. Each accepted one
// has a single form, names only a part of the gang, and fits into an argument or an exit code.
#include "lib/core/check.h"
#include "tests/fuzz/target.h"
#include "worker/gang/part_message.h"

namespace fanmill::fuzz {

using enum PartMessage::Kind;

std::vector<std::string> Samples() {
  return {PackPartMessage({kHello, 2}), PackPartMessage({kReady, 0}), PackPartMessage({kEnd}),
          PackPartMessage({kLaunch, UINT64_MAX, "orted -mca ess \"env\""}),
          PackPartMessage({kExit, 255})};
}

bool Holds(std::string_view input) {
  constexpr uint32_t kParts = 3;
  const std::optional<PartMessage> message = ParsePartMessage(input, kParts);
  if (!message.has_value()) return false;
  FANMILL_CHECK(PackPartMessage(*message) == input);
  FANMILL_CHECK(message->text.find('\0') == std::string::npos);
  if (message->kind != kLaunch)
    FANMILL_CHECK(message->number < (message->kind == kExit ? 256 : kParts));
  return true;
}

}  // namespace fanmill::fuzz
