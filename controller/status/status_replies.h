// Status replies: how a reply shows the members and the batches. R94, R174
#ifndef FANMILL_CONTROLLER_STATUS_STATUS_REPLIES_H_
#define FANMILL_CONTROLLER_STATUS_STATUS_REPLIES_H_

#include <cstdint>
#include <optional>
#include <string>

#include "controller/controller_state.h"

namespace fanmill::control {

inline constexpr size_t kPageBytes = kControlFrameBytesMax / 4;

// Adds the progress and the state of live batches to a reply, until its page is full.
class BatchPage {
 public:
  BatchPage(const ControllerState& state, Instant now, pb::CommandReply& reply)
      : state_(state), now_(now), reply_(reply) {}

  // Returns the progress in the reply, or null if the page is full.
  pb::BatchProgress* Add(const Batch& batch);

 private:
  const ControllerState& state_;
  const Instant now_;
  pb::CommandReply& reply_;
  // Each of these texts takes a pass over all workers.
  std::optional<std::string> joining_;
  std::optional<std::string> old_workers_;
  size_t batches_ = 0;
  size_t bytes_ = 0;
};

// Answers STATUS for one batch, or for all if its batch is 0.
pb::CommandReply Status(ControllerState& state, Instant now, const pb::Command& command);
// `joining` caches a text between the calls for one reply.
pb::WaitKind WaitKindOf(const ControllerState& state, Instant now, const Batch& batch,
                        std::optional<std::string>& joining);
// Sets the error for a batch that has ended or is unknown.
void SayNotLive(const ControllerState& state, uint32_t batch, pb::CommandReply& reply);
std::string HasEndedText(uint32_t batch, pb::BatchPhase phase);
pb::BatchState StateOfEnded(const pb::BatchReport& report);

}  // namespace fanmill::control

#endif  // FANMILL_CONTROLLER_STATUS_STATUS_REPLIES_H_
