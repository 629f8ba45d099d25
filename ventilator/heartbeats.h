// Heartbeats: decides which batches a heartbeat lists. A batch that cannot change by itself becomes
// quiet once the controller has answered a heartbeat with it, and costs no time from then on. R172
#ifndef FANMILL_VENTILATOR_HEARTBEATS_H_
#define FANMILL_VENTILATOR_HEARTBEATS_H_

#include <cstdint>
#include <map>
#include <vector>

#include "ventilator/facts.h"
#include "ventilator/lanes/lanes.h"
#include "ventilator/mill.h"

namespace fanmill::ventilator {

class Heartbeats {
 public:
  Heartbeats(Mill& mill, const Lanes& lanes, const Facts& facts)
      : mill_(mill), lanes_(lanes), facts_(facts) {}

  void Fill(Instant now, pb::Heartbeat& heartbeat);
  // REQUIRES: the member has handled this message of the controller.
  void OnControl(Instant now, const pb::Envelope& envelope);

 private:
  bool IsCalm(const Batch& batch) const;
  void Activate(const RangeSet& batches);

  Mill& mill_;
  const Lanes& lanes_;
  const Facts& facts_;
  uint32_t next_ = 0;  // The last heartbeat had no room for this batch.
  std::map<uint64_t, std::vector<uint32_t>> calm_;  // The key is an unanswered heartbeat.
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_HEARTBEATS_H_
