#include "lib/daemon/own_controller.h"

#include <spdlog/spdlog.h>

#include <bit>
#include <string>
#include <variant>

#include "lib/net/trace.h"

namespace fanmill {

void OwnController::Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) {
  const auto* const wire = std::get_if<Wire>(&message);
  if (wire != nullptr && wire->envelope->has_welcome()) {
    if (const absl::Status own = check_(); !own.ok()) {
      // It asks again and again: logged at first, and then ever more rarely.
      if (std::has_single_bit(++dropped_)) {
        spdlog::warn("event=not_joined text={}", Quoted(std::string(own.message())));
      }
      return;
    }
  }
  WrappedNode::Handle(now, from, message, outbox);
}

}  // namespace fanmill
