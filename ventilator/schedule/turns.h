// Turns: decides which bid gets the free room of a lane (R162). Each owner first chooses among its
// own batches of the highest priority, and then the owners compete. Both contests have one rule:
//
//   1. A task that needs an idle item goes before tasks that need none. Among tasks that need the
//   same kind, items count instead of slots. A task that joins a team needs no idle item. R241
//   2. The fewest slots in the whole cluster win.
//   3. Within one task of that, the least slot time wins. This shares what cannot be divided, such
//      as four slots among five owners.
#ifndef FANMILL_VENTILATOR_SCHEDULE_TURNS_H_
#define FANMILL_VENTILATOR_SCHEDULE_TURNS_H_

#include <cstdint>
#include <vector>

#include "ventilator/schedule/bids.h"

namespace fanmill::ventilator {

class Turns {
 public:
  // Returns the winner. REQUIRES: there is a bid, and the bids of each owner stand together.
  const Bid& Choose(Instant now, const Lane& lane, const LaneRoom& room,
                    const std::vector<Bid>& bids);

 private:
  struct Entrant {
    Entrant(const Bid* its_bid, Sharer* its_sharer) : bid(its_bid), sharer(its_sharer) {}

    const Bid* bid;
    Sharer* sharer;
    Share* share = nullptr;
    double start = 0;  // the units before the bid's task
    double finish = 0;
  };
  using Entrants = std::vector<Entrant>;

  const Bid* Decide(const LaneRoom& room, Entrants& entrants);
  Entrant Compete(Entrants& entrants, Share& group) const;

  Instant now_;
  uint32_t lane_slots_ = 1;
  Entrants batches_, owners_, for_items_;  // Choose reuses this memory.
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_SCHEDULE_TURNS_H_
