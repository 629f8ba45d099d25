// End: one ZeroMQ socket of a device, with its events and its trace. The front end of a device
// listens for workers and clients, and the back end connects to the cluster.
#ifndef FANMILL_RELAY_DEVICES_END_H_
#define FANMILL_RELAY_DEVICES_END_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "lib/net/line.h"
#include "lib/net/sockets.h"
#include "lib/net/trace.h"
#include "lib/os/poller.h"
#include "relay/gate/gate.h"
#include "relay/warnings.h"

namespace fanmill::relay {

// What all devices of a relay share.
struct Site {
  Sockets& sockets;
  Poller& poller;
  bool trace_messages = false;
  size_t back_ends_left = 0;  // that the limit of open files allows
  Warnings warnings = {};
};

class End {
 public:
  // Calls `on_event` whenever the socket may have a message or new room.
  End(Site& site, Entrance entrance, std::function<void()> on_event);
  ~End();
  // Returns a back end, or null if the endpoint is empty or a warning was logged.
  static std::unique_ptr<End> Connect(Site& site, Channel channel, const std::string& endpoint,
                                      std::function<void()> on_event, uint64_t lane = 0);

  // Returns nullopt if no message waits, or if other sockets have their turn first. A caller that
  // stops earlier gets no event for the messages that wait.
  std::optional<Received> Receive();
  Sent Send(const Frame& frame, uint64_t to = 0);
  // Drops all messages that wait.
  void Discard();
  // Accepts no new connections from that time on. REQUIRES: a front end.
  void PauseAccepting(Instant from) { port_->paused_from = from; }
  // Asks for a further event.
  void WakeAfter(Duration delay);

  Channel channel() const { return line_.channel(); }

 private:
  void Trace(Direction direction, const Frame& frame) const;

  Site& site_;
  Line line_;
  std::unique_ptr<Port> port_;  // null at a back end
  Watch watch_;
  int received_in_a_row_ = 0;
};

}  // namespace fanmill::relay

#endif  // FANMILL_RELAY_DEVICES_END_H_
