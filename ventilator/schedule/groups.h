// The batches of a group are the stages of one pipeline. This file decides which of their bids
// compete, and which of their tasks may wait on a worker. It does not compare the ranks of batches
// with different needs. R208
#ifndef FANMILL_VENTILATOR_SCHEDULE_GROUPS_H_
#define FANMILL_VENTILATOR_SCHEDULE_GROUPS_H_

#include <cstdint>
#include <vector>

#include "ventilator/mill.h"
#include "ventilator/schedule/bids.h"

namespace fanmill::ventilator {

// Keeps only the highest rank among the bids of equal owner, group, priority and needs. The bids in
// `kept` have reserved the lane, and count too. Returns true if it has dropped a bid.
bool DropLowerRanks(Instant now, const std::vector<Bid>& kept, std::vector<Bid>& bids);

// Returns true if the batch has a group, and the task must not be sent in advance.
bool NeedsFreeSlot(const Batch& batch, uint64_t task, const Lane& lane);

// Gives the estimates to their batch, and returns the reply. R221
pb::Envelope AnswerEstimates(Mill& mill, const pb::Estimates& estimates);

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_SCHEDULE_GROUPS_H_
