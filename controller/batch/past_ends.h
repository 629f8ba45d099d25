// PastEnds: the batches that have ended, and the phase in which the newest of them ended. It
// outlives their reports. R159
#ifndef FANMILL_CONTROLLER_BATCH_PAST_ENDS_H_
#define FANMILL_CONTROLLER_BATCH_PAST_ENDS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "lib/core/local.h"
#include "lib/core/range_set.h"
#include "proto/records.pb.h"

namespace fanmill::control {

class PastEnds {
 public:
  // Consecutive batches with the same phase form one range. Above `ranges_max`, the phases of the
  // batches with the lowest numbers are forgotten.
  explicit PastEnds(size_t ranges_max) : ranges_max_(ranges_max) {}

  void Add(uint32_t batch, pb::BatchPhase phase);
  bool Contains(uint32_t batch) const { return all_.Contains(batch); }
  std::optional<pb::BatchPhase> PhaseOf(uint32_t batch) const;
  // Returns 0 if no batch has ended.
  uint32_t highest() const;
  size_t range_count() const;
  const RangeSet& all() const { return all_; }
  // Fills `done`, `failed` and `cancelled` of the message.
  template <class WithPhases>
  void PackPhases(WithPhases& message) const {
    *message.mutable_done() = by_phase_.at(pb::DONE).Pack();
    *message.mutable_failed() = by_phase_.at(pb::BATCH_FAILED).Pack();
    *message.mutable_cancelled() = by_phase_.at(pb::BATCH_CANCELLED).Pack();
  }

  // Call this for each durable report. If its order has ended the batch early, the batches that it
  // followed take its place for Order.after_any. R169
  void AddStandIns(const pb::BatchReport& report);
  // Returns the batches that take the place of this one. Some of them may have ended.
  std::vector<uint32_t> StandInsOf(uint32_t batch) const;

  void Save(pb::BygoneFact& fact) const;
  // Adds the ends of the fact. Returns false if it is damaged.
  bool Load(const pb::BygoneFact& fact);

 private:
  const size_t ranges_max_;
  RangeSet all_;
  std::map<uint32_t, RangeSet> stands_for_;  // by unfinished batch
  std::map<pb::BatchPhase, RangeSet> by_phase_{
      {pb::DONE, {}}, {pb::BATCH_FAILED, {}}, {pb::BATCH_CANCELLED, {}}};
};

}  // namespace fanmill::control

#endif  // FANMILL_CONTROLLER_BATCH_PAST_ENDS_H_
