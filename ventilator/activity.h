// Answers a client that asks what the workers are running (R146). The reply repeats the last report
// of each worker, so it may name a task that has ended since. It changes nothing.
// For the commands of as-slurm, it lists all jobs and all their running tasks instead (R245).
#ifndef FANMILL_VENTILATOR_ACTIVITY_H_
#define FANMILL_VENTILATOR_ACTIVITY_H_

#include <cstddef>

#include "ventilator/lanes/lanes.h"
#include "ventilator/mill.h"

namespace fanmill::ventilator {

inline constexpr size_t kActiveBatchesMax = 16;
inline constexpr size_t kActiveOwnersMax = 64;
inline constexpr size_t kActiveTasksMax = 4096;
inline constexpr size_t kActiveValueBytesMax = 200;  // of one task; an empty value counts as 1

// The wire has an ActivityRequest. A task has its values only if the sender may read them. R296
pb::Envelope AnswerActivity(Instant now, const Mill& mill, const Lanes& lanes, const Wire& wire);

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_ACTIVITY_H_
