// Upstream: where the parts of the cluster listen, and when the relay asks the controller for that.
// The relay has to ask by itself, because a worker with the newest state does not receive it again.
// R132
#ifndef FANMILL_RELAY_UPSTREAM_H_
#define FANMILL_RELAY_UPSTREAM_H_

#include <cstdint>
#include <map>
#include <string>

#include "lib/core/instant.h"
#include "lib/core/local.h"
#include "lib/core/peer.h"

namespace fanmill::relay {

// The socket of the cluster to which a channel leads.
struct Target {
  std::string endpoint;  // empty: not known yet
  uint64_t epoch = 0;    // of its process
  uint64_t cluster = 0;

  friend bool operator==(const Target&, const Target&) = default;
};

class Upstream {
 public:
  static constexpr Duration kAskEvery = Seconds(5);
  static constexpr Duration kRepeatEvery = Millis(500);
  static constexpr Duration kNewSocketAfter = Seconds(2);

  // Takes the endpoints from a message of the controller, which contains `state`.
  void Learn(const pb::Envelope& message, const pb::ClusterState& state);
  const Target& TargetOf(Channel channel) { return targets_[channel]; }

  // Returns what the relay has to do now.
  enum class Step { kWait, kAsk, kAskOnNewSocket };
  Step Tick(Instant now);
  void OnAnswer(Instant now);
  Instant NextDeadline() const { return ask_at_; }

 private:
  void Note(Channel channel, const std::string& endpoint, uint64_t epoch);

  uint64_t cluster_ = 0;
  std::map<Channel, Target> targets_;
  Instant ask_at_{};
  Instant new_socket_at_{};
};

}  // namespace fanmill::relay

#endif  // FANMILL_RELAY_UPSTREAM_H_
