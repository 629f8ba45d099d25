// Finds the workers that keep a cancel of tasks or a pause from being complete. R154, R155
#ifndef FANMILL_VENTILATOR_STEERING_HOLDERS_H_
#define FANMILL_VENTILATOR_STEERING_HOLDERS_H_

#include "lib/core/range_set.h"
#include "ventilator/batch/batch.h"
#include "ventilator/lanes/lane.h"

namespace fanmill::ventilator {

// Returns true if one of the tasks waits or runs on the lane, or if its result is on its way.
bool HoldsAny(const Lane& lane, uint32_t batch, const RangeSet& tasks);

// Returns true if a worker may hold one of the tasks although no chunk on its lane does. R148
bool MayHaveCopies(const Batch& batch, const RangeSet& tasks);

pb::Holder DescribeHolder(Instant now, const Lane& lane);

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_STEERING_HOLDERS_H_
