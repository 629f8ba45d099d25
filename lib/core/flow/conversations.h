// Conversations: the flows of connections that carry requests and replies. Both ends use it. Small
// messages pass untouched unless they would overtake a large one. R249
#ifndef FANMILL_LIB_CORE_FLOW_CONVERSATIONS_H_
#define FANMILL_LIB_CORE_FLOW_CONVERSATIONS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "lib/core/flow/inflows.h"
#include "lib/core/flow/outflow.h"
#include "lib/core/random.h"

namespace fanmill {

inline constexpr size_t kConversationsMax = 32768;  // Further peers get whole messages.
inline constexpr size_t kUnsentMessagesMax = 128;   // for one peer; further ones are dropped

class Conversations {
 public:
  // `self` outlives it.
  Conversations(const Identity& self, uint64_t seed) : self_(self), random_(seed) {}

  // Returns the message that the caller has to handle. That is none after a credit, after a slice
  // that completes nothing, and for a repeated request whose reply is still on its way.
  std::optional<Message> Receive(Instant now, PeerId from, const Wire& wire, Outbox& outbox);
  // Moves the outbox's large messages for peers that take slices into their flows. It leaves the
  // messages before `first` alone.
  void Divert(Instant now, size_t first, Outbox& outbox);
  // Call this before each message to a server. A server learns it in Receive.
  void AddPeer(Instant now, PeerId peer);
  void ForgetPeer(PeerId peer);
  void Tick(Instant now, Outbox& outbox);
  Instant NextDeadline() const { return due_; }

  // Returns null if no large message has gone to the peer.
  const Outflow* FlowTo(PeerId peer) const;
  // Returns when a slice has last arrived, or a credit has last confirmed bytes.
  Instant moved() const { return moved_; }

 private:
  struct Peer {
    Instant heard{};
    std::optional<Outflow> flow;
  };

  std::optional<Message> OnSlice(Instant now, PeerId from, const Wire& wire, Outbox& outbox);
  bool NeedsFlow(const Outgoing& outgoing) const;
  void Send(Instant now, PeerId to, Outflow& flow, Outbox& outbox);

  const Identity& self_;
  Random random_;
  Inflows inflows_;
  std::map<PeerId, Peer> peers_;
  std::set<PeerId> busy_;
  Instant due_ = kNever;
  Instant swept_{};
  Instant moved_{};
};

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_FLOW_CONVERSATIONS_H_
