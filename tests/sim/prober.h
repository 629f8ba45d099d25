// Prober: stores some inputs of a held batch, and then announces uploads of all sizes until the
// batch starts. It checks each answer of the sink against the true size of the disk. R188
#ifndef FANMILL_TESTS_SIM_PROBER_H_
#define FANMILL_TESTS_SIM_PROBER_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "lib/core/node.h"
#include "lib/core/wire.h"
#include "tests/sim/checker.h"

namespace fanmill::sim {

class Prober final : public Node {
 public:
  Prober(uint32_t plan_index, uint64_t space, Checker& checker, uint64_t seed, std::string facts)
      : plan_index_(plan_index),
        space_(space),
        checker_(checker),
        facts_(std::move(facts)),
        random_(seed) {}

  void Start(Instant now, Outbox& outbox) override { Tick(now, outbox); }
  void Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) override;
  void Tick(Instant now, Outbox& outbox) override;
  Instant NextDeadline() const override { return next_; }
  bool Done() const override { return checker_.WasStartAsked(plan_index_); }
  void CheckInvariants() const override {}
  const std::map<std::string, uint64_t>& Counters() const override { return counters_; }

 private:
  void OnHeld(const pb::StoreReply& reply, Outbox& outbox);
  void OnAnswer(const pb::StoreReply& reply);
  pb::StoreReply::Shortage ShortageOf(uint64_t bytes) const;
  uint64_t Limit() const;
  uint64_t Send(pb::StoreRequest request, Outbox& outbox);

  const uint32_t plan_index_;
  const uint64_t space_;
  Checker& checker_;
  const std::string facts_;
  Random random_;
  uint64_t pieces_ = 0;  // So many are durable.
  pb::Unsent probe_;
  uint64_t request_ = 0;
  uint64_t hold_request_ = 0;
  uint64_t probe_request_ = 0;
  uint64_t sink_epoch_ = 0;  // This sink has the hold of the probe.
  Instant next_{};
  Instant reconnect_at_{};
  std::map<std::string, uint64_t> counters_;
};

}  // namespace fanmill::sim

#endif  // FANMILL_TESTS_SIM_PROBER_H_
