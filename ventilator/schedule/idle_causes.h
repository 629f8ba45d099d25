// IdleCauses: finds out why idle slots get no tasks, and decides when the workers are sent that
// (R171). A lane that has just been fed gets a change at once. A change for all lanes is paced, so
// that a stream of small batches cannot flood a large cluster.
#ifndef FANMILL_VENTILATOR_SCHEDULE_IDLE_CAUSES_H_
#define FANMILL_VENTILATOR_SCHEDULE_IDLE_CAUSES_H_

#include <cstdint>
#include <utility>
#include <vector>

#include "ventilator/lanes/leases.h"
#include "ventilator/mill.h"
#include "ventilator/schedule/pacer.h"

namespace fanmill::ventilator {

class IdleCauses {
 public:
  static constexpr Duration kNoticePrice = Millis(1);
  static constexpr Duration kBurst = Millis(250);

  IdleCauses(Mill& mill, Lanes& lanes, Leases& leases)
      : mill_(mill), lanes_(lanes), leases_(leases) {}

  // Call this after each feed. `waiting` has the batches that still want lanes. `fed` has the
  // lanes that had news, and `is_all_new` is true if the batches had news.
  void Update(Instant now, const std::vector<BatchShares*>& waiting, const std::vector<Lane*>& fed,
              bool is_all_new, Outbox& outbox);
  Instant due() const { return pacer_.due(); }

 private:
  using Cause = RangeSet StillBatches::*;  // null: the batch moves
  using Causes = std::vector<std::pair<uint32_t, Cause>>;

  Cause CauseOf(const Batch& batch) const;
  void ReviewBatches(Instant now);
  void ReviewAll(Instant now, const std::vector<BatchShares*>& waiting, Outbox& outbox);
  // Returns true if the lane's causes have changed.
  bool Review(Instant now, Lane& lane, const std::vector<BatchShares*>& waiting);

  Mill& mill_;
  Lanes& lanes_;
  Leases& leases_;
  Pacer pacer_{kBurst};
  Causes still_, next_still_;      // by batch
  std::vector<LaneCause> causes_;  // Review reuses this memory.
  bool has_news_for_all_ = false;
  bool has_lane_causes_ = false;
  Instant reviewed_{};
  uint64_t looks_ = 0;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_SCHEDULE_IDLE_CAUSES_H_
