// Status replies: how a reply shows the members and the batches, and why a batch waits. R94
#ifndef FANMILL_CONTROLLER_STATUS_STATUS_REPLIES_H_
#define FANMILL_CONTROLLER_STATUS_STATUS_REPLIES_H_

#include <cstdint>
#include <string>

#include "controller/controller_state.h"

namespace fanmill::control {

// Answers STATUS for one batch, or for all if `batch` is 0.
pb::CommandReply Status(ControllerState& state, Instant now, uint32_t batch);
// Adds the progress and the state of a live batch to the reply.
void Show(const ControllerState& state, Instant now, const Batch& batch, pb::CommandReply& reply);
// Sets the error for a batch that has ended or is unknown.
void SayNotLive(const ControllerState& state, uint32_t batch, pb::CommandReply& reply);
std::string HasEndedText(uint32_t batch, pb::BatchPhase phase);
pb::BatchState StateOfEnded(const pb::BatchReport& report);

}  // namespace fanmill::control

#endif  // FANMILL_CONTROLLER_STATUS_STATUS_REPLIES_H_
