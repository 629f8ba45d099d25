// OwnController: a node that joins only a controller of its own user. For a process whose user
// named no cluster: another user may start a controller at the usual address after this process has
// begun to wait for one there.
#ifndef FANMILL_LIB_DAEMON_OWN_CONTROLLER_H_
#define FANMILL_LIB_DAEMON_OWN_CONTROLLER_H_

#include <cstdint>
#include <functional>

#include "absl/status/status.h"
#include "lib/core/wrapped_node.h"

namespace fanmill {

class OwnController final : public WrappedNode {
 public:
  // `check`: not ok, with what to do, while the controller belongs to another user.
  OwnController(Node& node, std::function<absl::Status()> check)
      : WrappedNode(node), check_(std::move(check)) {}

  // Drops the Welcome of another user's controller, and logs why.
  void Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) override;

 private:
  std::function<absl::Status()> check_;
  uint64_t dropped_ = 0;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_DAEMON_OWN_CONTROLLER_H_
