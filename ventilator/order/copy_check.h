// CopyCheck: finds out when no second copy of a successful task can rewrite its files any more. It
// works in rounds. A round takes a new report from each reachable worker, and clears the tasks that
// no report has as running or waiting. R193
#ifndef FANMILL_VENTILATOR_ORDER_COPY_CHECK_H_
#define FANMILL_VENTILATOR_ORDER_COPY_CHECK_H_

#include <cstdint>
#include <map>

#include "ventilator/lanes/lanes.h"
#include "ventilator/mill.h"

namespace fanmill::ventilator {

class CopyCheck {
 public:
  using Tasks = std::map<uint32_t, RangeSet>;  // the numbers of the tasks, by their batch

  CopyCheck(const Mill& mill, Lanes& lanes) : mill_(mill), lanes_(lanes) {}

  // Returns those of the successful tasks that cannot have a copy, and checks the others.
  RangeSet Screen(uint32_t batch, RangeSet numbers);
  // REQUIRES: the lane has been updated with the report.
  void OnReport(Instant now, uint64_t incarnation, const pb::LeaseReport& report);
  // Returns the tasks that a round has just cleared. REQUIRES: R56 awaits no worker.
  Tasks Settle(Instant now);

 private:
  struct Question {
    uint64_t sequence = 0;  // Earlier reports are too old.
    uint64_t chunk = 0;     // The chunks up to this one may still reach the worker.
    bool is_answered = false;
  };

  void BeginRound(Instant now);
  bool Awaits(const Lane& lane) const;
  void KeepForNextRound(uint32_t batch, uint64_t task);

  const Mill& mill_;
  Lanes& lanes_;
  Tasks round_;
  Tasks next_round_;
  std::map<uint64_t, Question> questions_;  // by the token of the lane
  Instant begun_{};
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_ORDER_COPY_CHECK_H_
