// FlowLine: a line for requests and replies whose large messages travel in flows. The flows move
// only during calls of Send and Receive. R249
#ifndef FANMILL_LIB_NET_FLOW_LINE_H_
#define FANMILL_LIB_NET_FLOW_LINE_H_

#include <cstdint>
#include <optional>

#include "lib/core/flow/conversations.h"
#include "lib/net/line.h"

namespace fanmill {

class FlowLine {
 public:
  explicit FlowLine(Line line);

  // Returns false if the line has refused a frame. A request with `takes_slices` may use a flow.
  bool Send(uint64_t to, pb::Envelope envelope);
  // Returns the next frame, or nullopt if none waits. It also sends the marks that are due.
  std::optional<Received> Receive();
  // Takes a decoded frame. Returns the message that it is or completes.
  std::optional<Message> Join(PeerId from, Message frame);

  const Conversations& flows() const { return flows_; }
  bool HasUnsent(uint64_t to) const;
  bool HasUnconfirmed(uint64_t to) const;
  const Identity& self() const { return self_; }
  Channel channel() const { return line_.channel(); }
  int event_fd() const { return line_.event_fd(); }

 private:
  bool Flush();

  Line line_;
  Identity self_;  // as in the last message that was sent
  Conversations flows_;
  Outbox outbox_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_FLOW_LINE_H_
