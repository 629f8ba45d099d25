// Followers: moves the tasks of batches with Order.after_each through their gates. A task passes
// when its partner in the earlier batch has succeeded, and is cancelled when that task
// never will. It also writes the frontiers of these batches. R170
#ifndef FANMILL_VENTILATOR_ORDER_FOLLOWERS_H_
#define FANMILL_VENTILATOR_ORDER_FOLLOWERS_H_

#include <cstdint>
#include <vector>

#include "ventilator/intake/intake.h"
#include "ventilator/mill.h"
#include "ventilator/order/copy_check.h"
#include "ventilator/order/earlier_batches.h"

namespace fanmill::ventilator {

class Followers {
 public:
  Followers(Mill& mill, Intake& intake, EarlierBatches& earlier, CopyCheck& copies)
      : mill_(mill), intake_(intake), earlier_(earlier), copies_(copies) {}

  // Call it after every step, before the Feeder. REQUIRES: the sink has answered (R56).
  void Settle(Instant now, bool workers_may_return, Outbox& outbox);
  // Extends the frontiers of the batches with `no_rerun`. Call it after the Feeder. R151
  void MoveFrontiers(const Intake::IdleSlots& idle_slots, Outbox& outbox);

 private:
  void Advance(Batch& batch, const Outcomes& outcomes, Outbox& outbox);
  void Judge(Batch& batch, const Outcomes& outcomes, const RangeSet& tasks);
  void PassCleared(const CopyCheck::Tasks& cleared, Outbox& outbox);
  void Pass(Batch& batch, const RangeSet& partners);
  void Extend(Batch& batch, uint64_t most, Outbox& outbox);
  uint64_t Write(const Batch& batch, pb::Frontier row, Outbox& outbox);

  Mill& mill_;
  Intake& intake_;
  EarlierBatches& earlier_;
  CopyCheck& copies_;
  std::vector<Outcomes*> with_news_;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_ORDER_FOLLOWERS_H_
