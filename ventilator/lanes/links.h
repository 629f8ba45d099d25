// The ventilator's view of its workers' links: it passes credits on, and finds the full ones.
// R250, R252
#ifndef FANMILL_VENTILATOR_LANES_LINKS_H_
#define FANMILL_VENTILATOR_LANES_LINKS_H_

#include <optional>

#include "ventilator/lanes/lanes.h"

namespace fanmill::ventilator {

// Sends the sink's credits to their workers.
void ForwardCredits(Instant now, Mill& mill, Lanes& lanes, const pb::Ack& ack, Outbox& outbox);
// Takes a worker's slice or credit as a sign of life. Returns true if it was a credit for the lane.
bool TakeLaneCredit(Instant now, Lanes& lanes, PeerId from, const pb::Envelope& envelope,
                    Outbox& outbox);
// Returns nullopt unless results of the batch wait for a link that moves.
std::optional<pb::FullLink> FullLinkOf(Instant now, const Mill& mill, const Lanes& lanes,
                                       uint32_t batch);

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_LANES_LINKS_H_
