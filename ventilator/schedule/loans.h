// A lane that keeps room for a wide task lends that room while long tasks keep the wide one from
// starting anyway. This file decides which tasks may borrow it. The tasks on all other hosts
// count too if the wide task is the part of a gang. R198, R287
#ifndef FANMILL_VENTILATOR_SCHEDULE_LOANS_H_
#define FANMILL_VENTILATOR_SCHEDULE_LOANS_H_

#include <algorithm>
#include <cstdint>
#include <vector>

#include "ventilator/lanes/lanes.h"
#include "ventilator/schedule/bids.h"

namespace fanmill::ventilator {

// The most restrictive answer comes last.
enum class Loan : uint8_t {
  kGranted,
  kOnTrial,  // The task's run time is unknown. A lane has one such task at a time.
  kRefused,
};

// Decides whether `bid` may use the room that `wide` waits for on the lane.
Loan JudgeLoan(Instant now, const Lanes& lanes, const Lane& lane, const Bid& wide, const Bid& bid);

// Returns true if the gang may be waiting for the task that has submitted `callee`. That batch may
// then borrow its room at once.
bool MayAwaitCaller(Instant now, const Lanes& lanes, BatchShares& gang, const Batch& callee);

// Returns true if `other` may neither take nor reserve the room that the lane keeps for `first`. A
// called gang that may borrow this room reserves it too, or other borrowers would keep it out. R287
inline bool KeepsRoomFrom(Instant now, const Lanes& lanes, const LaneRoom& room, const Bid& first,
                          const Bid& other) {
  if (!room.Blocks(first, other)) return false;
  if (!other.batch().IsGang()) return true;
  return !first.batch().IsGang() &&
         (other.batch().spec.caller() == 0 ||
          JudgeLoan(now, lanes, room.lane(), first, other) != Loan::kGranted);
}

// A reservation behind an older one keeps no room yet. REQUIRES: `bid` is an element of `kept`.
inline bool IsBehindOlder(Instant now, const Lanes& lanes, const LaneRoom& room,
                          const std::vector<Bid>& kept, const Bid& bid) {
  return std::any_of(kept.data(), &bid,
                     [&](const Bid& older) { return KeepsRoomFrom(now, lanes, room, older, bid); });
}

// Returns false if JudgeLoan would refuse each bid of these batches. It costs less than their bids.
bool MayLend(Instant now, const Lane& lane, const std::vector<BatchShares*>& waiting);

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_SCHEDULE_LOANS_H_
