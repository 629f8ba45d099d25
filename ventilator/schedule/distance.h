// Decides how much work a far worker needs in advance, so that its slots do not wait for the
// network. The chunk maker limits that work at the end of a batch. R24
#ifndef FANMILL_VENTILATOR_SCHEDULE_DISTANCE_H_
#define FANMILL_VENTILATOR_SCHEDULE_DISTANCE_H_

#include <cstdint>

#include "ventilator/batch/batch.h"
#include "ventilator/lanes/lane.h"

namespace fanmill::ventilator {

// Returns the run time from which a task may leave its slot idle for the lane's round trip. It is 0
// for a near lane.
uint64_t LongTaskNs(const Lane& lane);

// Returns true if the batch's tasks have so far been shorter than that.
bool IsFarFor(const Lane& lane, const Batch& batch);

// Returns the work that each slot needs in advance. It is 0 for a near lane. It is also 0 unless
// results get their acks promptly, because further results would only wait for the link.
uint64_t BridgeNs(Instant now, const Lane& lane, const Batch& batch);

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_SCHEDULE_DISTANCE_H_
