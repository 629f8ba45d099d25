// Overdue: finds the batches that the turns pass over again and again. Items, memory and slots have
// separate contests, so a batch can lose each time for another reason. Such a batch takes a turn
// from its own owner, or from an owner that holds at least as much. R162
#ifndef FANMILL_VENTILATOR_SCHEDULE_OVERDUE_H_
#define FANMILL_VENTILATOR_SCHEDULE_OVERDUE_H_

#include <vector>

#include "ventilator/schedule/bids.h"

namespace fanmill::ventilator {

class Overdue {
 public:
  // Notes the overdue bid of each owner. REQUIRES: the bids of each owner stand together.
  void Collect(Instant now, const LaneRoom& room, const std::vector<Bid>& bids);
  // Returns the bid that takes the winner's turn, or null. The caller reserves the lane for it.
  const Bid* TakeTurnOf(Instant now, const Bid& winner);

 private:
  std::vector<Bid> oldest_;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_SCHEDULE_OVERDUE_H_
