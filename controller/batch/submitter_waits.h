// Keeps the waits that the submitters have measured, and adds them to the reports. They have rows
// of their own, because they may arrive before the start of a batch or after its final report. R275
#ifndef FANMILL_CONTROLLER_BATCH_SUBMITTER_WAITS_H_
#define FANMILL_CONTROLLER_BATCH_SUBMITTER_WAITS_H_

#include "controller/controller_state.h"

namespace fanmill::control {

// REQUIRES: the sender may change the batch.
void TakeSubmitterWaits(ControllerState& state, const pb::Command& command, Outbox& outbox);

void AddSubmitterWaits(const ControllerState& state, pb::CommandReply& reply);

}  // namespace fanmill::control

#endif  // FANMILL_CONTROLLER_BATCH_SUBMITTER_WAITS_H_
