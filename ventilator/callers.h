// Finds the batches whose tasks may wait for ever, because they hold the room that the batches
// which they have submitted need. A task may also submit without waiting, so this is only a
// reason to print. R198
#ifndef FANMILL_VENTILATOR_CALLERS_H_
#define FANMILL_VENTILATOR_CALLERS_H_

#include <cstdint>
#include <map>
#include <string>

#include "ventilator/lanes/lanes.h"
#include "ventilator/mill.h"

namespace fanmill::ventilator {

// Returns a sentence for each outermost batch of that kind.
std::map<uint32_t, std::string> FindStuckCallers(Instant now, const Mill& mill, const Lanes& lanes);

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_CALLERS_H_
