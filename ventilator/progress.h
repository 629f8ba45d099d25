// How a batch stands, as the controller and people are told, and why nothing of it moves.
#ifndef FANMILL_VENTILATOR_PROGRESS_H_
#define FANMILL_VENTILATOR_PROGRESS_H_

#include "ventilator/intake/room.h"
#include "ventilator/lanes/lanes.h"
#include "ventilator/mill.h"

namespace fanmill::ventilator {

pb::BatchProgress Progress(Instant now, const Mill& mill, const Lanes& lanes, const Room& room,
                           const Batch& batch);

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_PROGRESS_H_
