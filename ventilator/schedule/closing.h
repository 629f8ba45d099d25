// A team keeps its item as long as new members replace those that end. This file decides which
// teams take no more members, so that a task that needs a free item gets one. R241
#ifndef FANMILL_VENTILATOR_SCHEDULE_CLOSING_H_
#define FANMILL_VENTILATOR_SCHEDULE_CLOSING_H_

#include <vector>

#include "ventilator/schedule/bids.h"

namespace fanmill::ventilator {

// Returns true if `other` would join a team whose item `first` lacks and may claim. A new team is
// safe only for tasks that start at once, because a reserved seat may outlast the team.
inline bool MayClose(Instant now, const LaneRoom& room, const Bid& first, const Bid& other) {
  return other.team != nullptr && (now >= other.team->fills_until || !other.fits()) &&
         !Outranks(other, first) && room.MissingItems(first, other.team->resource) > 0;
}

// Closes teams that the bids would join, one for each item that `first` lacks. The bids move to
// open teams if they can. Returns true if it has closed one. REQUIRES: `first` has reserved the
// lane.
bool CloseTeams(Instant now, Lane& lane, const LaneRoom& room, const Bid& first,
                std::vector<Bid>& bids);

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_SCHEDULE_CLOSING_H_
