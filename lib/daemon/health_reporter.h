// HealthReporter: makes a node answer checkups (R136). It watches the node's messages and adds a
// Health to one of them. It sends nothing of its own, so the node behaves as without it.
#ifndef FANMILL_LIB_DAEMON_HEALTH_REPORTER_H_
#define FANMILL_LIB_DAEMON_HEALTH_REPORTER_H_

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>

#include "lib/core/wrapped_node.h"
#include "proto/health.pb.h"

namespace fanmill {

// Measures the host. No call blocks.
class HealthSource {
 public:
  virtual ~HealthSource() = default;
  virtual void Begin(Instant now) = 0;
  // Adds an attempt to connect to this file port to the measurement. R212
  virtual void TryPeer(const std::string& endpoint) {}
  // Begins to free the cache. Pruned returns nullopt until that has ended. R277
  virtual void Prune() {}
  virtual std::optional<pb::PrunedCache> Pruned() { return pb::PrunedCache(); }
  // Returns the measurement with the clock of this moment, or nullopt if it is not finished.
  virtual std::optional<pb::Health> Result(Instant now) = 0;
};

class HealthReporter final : public WrappedNode {
 public:
  // The controller repeats its signal more than twice in this time.
  static constexpr Duration kDeafAfter = Seconds(1);
  static constexpr size_t kReasonsMax = 8;

  // Both outlive it.
  HealthReporter(Node& node, HealthSource& source) : WrappedNode(node), source_(source) {}

  void Start(Instant now, Outbox& outbox) override;
  void Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) override;
  void Tick(Instant now, Outbox& outbox) override;

 private:
  struct Dropped {
    pb::DroppedFrames frames;
    Instant newest;
  };

  void OnCheckup(Instant now, uint64_t checkup,
                 const google::protobuf::RepeatedPtrField<std::string>& peers);
  void OnPrune(uint64_t prune);
  void OnBadFrame(Instant now, Channel channel, const BadFrame& bad);
  // Looks at the messages of the outbox from `first` on.
  void Complete(Instant now, size_t first, Outbox& outbox);
  std::optional<pb::Envelope> Completed(Instant now, const pb::Envelope& envelope);
  std::optional<std::string> Report(Instant now);

  HealthSource& source_;
  uint64_t checkup_ = 0;  // that awaits an answer; 0: none
  Instant asked_{};
  uint64_t prune_ = 0;  // the last request that the source has got
  bool awaits_prune_ = false;
  std::optional<bool> deaf_;  // empty: not known yet
  std::map<Channel, std::string> links_;
  std::deque<Dropped> dropped_;  // the newest first
};

}  // namespace fanmill

#endif  // FANMILL_LIB_DAEMON_HEALTH_REPORTER_H_
