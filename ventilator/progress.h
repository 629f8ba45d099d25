// How a batch stands, as the controller and people are told, and why nothing of it moves.
#ifndef FANMILL_VENTILATOR_PROGRESS_H_
#define FANMILL_VENTILATOR_PROGRESS_H_

#include "ventilator/intake/room.h"
#include "ventilator/lanes/lanes.h"
#include "ventilator/mill.h"

namespace fanmill::ventilator {

pb::BatchProgress Progress(Instant now, const Mill& mill, const Lanes& lanes, const Room& room,
                           const Batch& batch);

// A retry has only some of the elements of a job, so it is a plain batch. R244
inline bool IsJob(const Batch& batch) { return batch.spec.has_job() && batch.spec.retry_of() == 0; }

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_PROGRESS_H_
