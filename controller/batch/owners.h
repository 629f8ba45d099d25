// The owners of batches: which requests they allow, and how the sink learns them. R230, R232
#ifndef FANMILL_CONTROLLER_BATCH_OWNERS_H_
#define FANMILL_CONTROLLER_BATCH_OWNERS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "controller/controller_state.h"

namespace fanmill::control {

// Returns the refusal of a command for the batch of another owner, or an empty text if the sender
// may give it. Returns nothing while the ventilator is about to report the owner.
std::optional<std::string> WhyForbidden(const ControllerState& state, const Wire& wire);

// Removes the texts that workers have reported about the batches of other owners from the reply to
// a person. Such a text may name a file or a value. R299
void WithholdReportedTexts(const ControllerState& state, const Wire& wire, pb::CommandReply& reply);

// Names the sender of a request in the log.
std::string SenderText(const Wire& wire);

// Answers Heartbeat.ownerless.
void NameOwners(const ControllerState& state, const pb::Ranges& batches, pb::HeartbeatReply& reply);

}  // namespace fanmill::control

#endif  // FANMILL_CONTROLLER_BATCH_OWNERS_H_
