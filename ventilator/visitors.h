// Visitors: doctors that test the ring as if they were workers (R137). A visitor has a lane until
// its probe has come back. It is not among the Lanes, so it gets no task and counts nowhere.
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
  void OnOpened(const LaneOpened& opened, Outbox& outbox);
  void OnFailed(const LaneFailed& failed);
  void OnEcho(Instant now, const pb::ProbeEcho& echo, Outbox& outbox);

  void Tick(Instant now, Outbox& outbox);
  Instant NextDeadline() const;

 private:
  struct Visitor {
    uint64_t token = 0;
    PeerId lease{Channel::kLease};
    std::string endpoint;  // empty: the lane is not open yet
    bool passed = false;   // its probe has come back, and its lane is closed
    Instant ends{};
  };

  void Answer(const Visitor& visitor, Outbox& outbox) const;

  Mill& mill_;
  Random random_;
  std::map<uint64_t, Visitor> visitors_;  // by incarnation
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_VISITORS_H_
