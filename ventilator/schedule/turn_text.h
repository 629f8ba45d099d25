// Explains to users why the waiting tasks of a batch do not start. No function here looks at all
// lanes, because each heartbeat asks for up to a thousand batches. R162, R164, R168
#ifndef FANMILL_VENTILATOR_SCHEDULE_TURN_TEXT_H_
#define FANMILL_VENTILATOR_SCHEDULE_TURN_TEXT_H_

#include <string>

#include "ventilator/lanes/lanes.h"
#include "ventilator/mill.h"

namespace fanmill::ventilator {

// Returns the least time that a worker must have left for a waiting task, or 0 if it is unknown.
Duration TimeWanted(const Batch& batch);
// Returns the reason if no ready worker could run a waiting task, however idle it were.
std::string NoWorkerText(Instant now, const Mill& mill, const Batch& batch);
// Returns the reason if the batch has tasks for the workers and gets no room.
std::string TurnText(const Lanes& lanes, const Batch& batch);
// Returns "needs 3 hosts, and 2 suit it", with the reason if further hosts nearly do. R283
std::string FewHostsText(const Mill& mill, const Batch& gang);

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_SCHEDULE_TURN_TEXT_H_
