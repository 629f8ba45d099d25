// Opening: decides which worker gets a lane, and takes the lane from its LeaseHello to the echo of
// its probe. It also knows which workers are dead, and which are awaited after a restart.
#ifndef FANMILL_VENTILATOR_LANES_OPENING_H_
#define FANMILL_VENTILATOR_LANES_OPENING_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <set>

#include "lib/core/random.h"
#include "ventilator/lanes/leases.h"
#include "ventilator/lanes/reports.h"

namespace fanmill::ventilator {

class Opening {
 public:
  Opening(Mill& mill, Lanes& lanes, const Leases& leases, Reports& reports)
      : mill_(mill), lanes_(lanes), leases_(leases), reports_(reports) {}

  void OnHello(Instant now, PeerId from, const Wire& wire, Outbox& outbox);
  void OnOpened(Instant now, const LaneOpened& opened, Outbox& outbox);
  void OnFailed(Instant now, const LaneFailed& failed);
  void OnEcho(Instant now, const pb::ProbeEcho& echo, Outbox& outbox);
  void NoteDeath(uint64_t incarnation);  // it gets no lane any more
  // Who may hold tasks of the ventilator before, as the controller knows. None: it does not. R56
  void Expect(const google::protobuf::RepeatedField<uint64_t>& workers);
  bool ExpectsAny() const { return missing_.has_value(); }
  bool AllAreBack() const { return missing_.has_value() && missing_->empty(); }  // or dead

 private:
  void RefuseLane(const pb::LeaseHello& hello);
  Lane& NewLane(uint64_t incarnation, Outbox& outbox);
  void Introduce(Instant now, PeerId from, const pb::LeaseHello& hello, Lane& lane);
  void Grant(Lane& lane, Outbox& outbox);

  Mill& mill_;
  Lanes& lanes_;
  const Leases& leases_;
  Reports& reports_;
  Random random_{mill_.options.seed};
  std::deque<uint64_t> dead_;                  // incarnations whose guardian spoke
  std::optional<std::set<uint64_t>> missing_;  // of those expected
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_LANES_OPENING_H_
