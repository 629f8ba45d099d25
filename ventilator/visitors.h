// Visitors: doctors that test the ring as if they were workers (R137). They share one lane, because
// a lane for each would use up the ports, which rest after use. That lane is not among the Lanes,
// so it gets no task and counts nowhere.
#ifndef FANMILL_VENTILATOR_VISITORS_H_
#define FANMILL_VENTILATOR_VISITORS_H_

#include <cstdint>
#include <map>
#include <string>

#include "lib/core/random.h"
#include "ventilator/mill.h"

namespace fanmill::ventilator {

class Visitors {
 public:
  static constexpr size_t kVisitorsMax = 64;

  explicit Visitors(Mill& mill) : mill_(mill), random_(~mill.options.seed) {}

  void OnHello(Instant now, PeerId from, uint64_t incarnation, Outbox& outbox);
  // These three ignore the lanes of workers.
  void OnOpened(const LaneOpened& opened);
  void OnFailed(const LaneFailed& failed, Outbox& outbox);
  void OnEcho(const pb::ProbeEcho& echo, Outbox& outbox);

  void Tick(Instant now, Outbox& outbox);
  Instant NextDeadline() const { return closes_; }

 private:
  void EndVisit(PeerId visitor, bool passed, Outbox& outbox) const;
  void Reset();

  Mill& mill_;
  Random random_;
  uint64_t token_ = 0;    // 0: there is no lane
  std::string endpoint_;  // empty: it is not open yet
  Instant closes_ = kNever;
  std::map<uint64_t, PeerId> waiting_;  // by incarnation
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_VISITORS_H_
