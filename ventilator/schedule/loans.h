// A lane that keeps room for a wide task lends that room while long tasks keep the wide one from
// starting anyway. This file decides which tasks may borrow it. The tasks on all other hosts
// count too if the wide task is the part of a gang. R198, R287
#ifndef FANMILL_VENTILATOR_SCHEDULE_LOANS_H_
#define FANMILL_VENTILATOR_SCHEDULE_LOANS_H_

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

// Returns false if JudgeLoan would refuse each bid of these batches. It costs less than their bids.
bool MayLend(Instant now, const Lane& lane, const std::vector<BatchShares*>& waiting);

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_SCHEDULE_LOANS_H_
