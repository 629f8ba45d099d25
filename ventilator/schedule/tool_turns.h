// A worker cannot keep the tools of all batches that take turns if they are many, or if they need
// the same memory or items. Each turn then starts a tool, so it lasts for several tasks. R199
#ifndef FANMILL_VENTILATOR_SCHEDULE_TOOL_TURNS_H_
#define FANMILL_VENTILATOR_SCHEDULE_TOOL_TURNS_H_

#include <vector>

#include "ventilator/schedule/bids.h"

namespace fanmill::ventilator {

// Sets Bid::displaces_tool, and drops such bids if the turn of another one still lasts.
void KeepToolTurn(Instant now, const Lane& lane, std::vector<Bid>& bids);

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_SCHEDULE_TOOL_TURNS_H_
