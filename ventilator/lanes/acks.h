// Ends the tasks of chunks as the sink reports them: by acks, and by facts that heal lost acks.
#ifndef FANMILL_VENTILATOR_LANES_ACKS_H_
#define FANMILL_VENTILATOR_LANES_ACKS_H_

#include <vector>

#include "ventilator/lanes/lanes.h"

namespace fanmill::ventilator {

void ApplyAck(Instant now, Mill& mill, Lanes& lanes, const pb::Ack& ack);
// Facts changed what is known of the batch's tasks. R70, R71
void Sweep(Instant now, Mill& mill, Lanes& lanes, Batch& batch,
           const std::vector<pb::AttemptFailure>& attempts);
// Tasks of the batch's chunks that finished long ago and yet were not acked. R70
void AddOverdue(Instant now, const Mill& mill, const Lanes& lanes, uint32_t batch, RangeSet& tasks);

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_LANES_ACKS_H_
