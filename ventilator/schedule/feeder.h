// Feeder: who gets the next chunk, and of which batch. Batches take turns on each lane (turns.h); a
// batch whose handler a lane does not offer, or that has nothing, blocks no other (R94). When
// nothing is left to hand out, unstarted work comes back from busy lanes to idle ones (R44). A task
// that must run alone waits for an empty lane; where none is ever empty, one is reserved: it gets
// nothing more until it is (R54). A host that is set aside for a batch gets at most a test task of
// it, and returns the tasks that wait there (R116).
#ifndef FANMILL_VENTILATOR_SCHEDULE_FEEDER_H_
#define FANMILL_VENTILATOR_SCHEDULE_FEEDER_H_

#include <vector>

#include "ventilator/lanes/leases.h"
#include "ventilator/mill.h"

namespace fanmill::ventilator {

class Feeder {
 public:
  Feeder(Mill& mill, Lanes& lanes, Leases& leases) : mill_(mill), lanes_(lanes), leases_(leases) {}

  // After every message and tick: hands out what there is to whom there is room for. False:
  // nothing has changed since the last call.
  bool Feed(Instant now, Outbox& outbox);
  // When Feed is due though nothing happens: a recall that came too soon after another one, or the
  // end of a back-off, or a host may get a task that it did not get before.
  Instant NextDeadline() const { return std::min(recall_due_, waits_due_); }
  // Returns the number of slots in which a task of the batch could start now.
  uint64_t IdleSlots(Instant now, const Batch& batch);

 private:
  uint64_t IdleSlotsOn(Instant now, const Lane& lane, const Batch& batch);
  bool Wants(Instant now, const Lane& lane, Batch& batch);
  bool FeedOnce(Instant now, Lane& lane, Outbox& outbox);
  void FeedFull(Instant now, Lane& lane, Outbox& outbox);
  void FeedAll(Instant now, Outbox& outbox);
  void EndWaits(Instant now, Outbox& outbox);
  void RecallFrom(const std::string& host, uint32_t batch, Outbox& outbox);
  void TellWhyIdle(Instant now, Outbox& outbox);
  void RecallForIdle(Instant now, Outbox& outbox);
  void Recall(const Lane& lane, uint32_t batch, uint64_t tasks, Outbox& outbox);
  bool MayHandOut(const Lane& lane);
  bool TakesMore(const Lane& lane);
  bool WaitsForLonely(Instant now, const Lane& lane);
  void ReleaseLane(Instant now);
  void ReserveLane(Instant now);

  Mill& mill_;
  Lanes& lanes_;
  Leases& leases_;
  std::vector<Batch*> rivals_;  // FeedOnce reuses this memory.
  uint64_t chunks_ = 0;         // handed out so far: the next id
  uint64_t reserved_ = 0;       // token of the lane that must become empty; 0: none. R54
  Instant recalled_{};          // when lanes were looked at for that last
  Instant recall_due_ = kNever;
  Instant waits_due_ = kNever;  // the first of all batches. R108, R115, R116
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_SCHEDULE_FEEDER_H_
