// Recalls: decides which unstarted tasks return from a worker. When a batch has nothing left to
// hand out, they move from the busiest lane to an idle one (R44). They also leave a host that is
// set aside for their batch (R116).
#ifndef FANMILL_VENTILATOR_SCHEDULE_RECALLS_H_
#define FANMILL_VENTILATOR_SCHEDULE_RECALLS_H_

#include <cstdint>
#include <string>

#include "ventilator/lanes/leases.h"
#include "ventilator/mill.h"

namespace fanmill::ventilator {

// Returns true if the lane may get another chunk. R23, R54, R65
bool TakesMoreSoon(const Mill& mill, const Lane& lane);
// Does the same, but returns false while earlier chunks wait for the lane's link. R251
inline bool TakesMore(const Mill& mill, const Lane& lane) {
  return TakesMoreSoon(mill, lane) && !lane.HasUnsent();
}

class Recalls {
 public:
  Recalls(Mill& mill, Lanes& lanes, Leases& leases) : mill_(mill), lanes_(lanes), leases_(leases) {}

  void RecallFrom(const std::string& host, uint32_t batch, Outbox& outbox);
  void RecallForIdle(Instant now, Outbox& outbox);
  // RecallForIdle came too soon after its last pass, and is due again at this time.
  Instant due() const { return due_; }

 private:
  void Recall(const Lane& lane, uint32_t batch, uint64_t tasks, Outbox& outbox);

  Mill& mill_;
  Lanes& lanes_;
  Leases& leases_;
  Instant recalled_{};  // the time of the last pass over the lanes
  Instant due_ = kNever;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_SCHEDULE_RECALLS_H_
