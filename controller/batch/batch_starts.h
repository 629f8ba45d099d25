// BatchStarts: decides when a batch starts, and records which workers serve it. R90, R91
#ifndef FANMILL_CONTROLLER_BATCH_BATCH_STARTS_H_
#define FANMILL_CONTROLLER_BATCH_BATCH_STARTS_H_

#include "controller/controller_state.h"

namespace fanmill::control {

class BatchStarts {
 public:
  explicit BatchStarts(ControllerState& state) : state_(state) {}

  // Handles the command START. Returns false if the request waits for the book.
  bool StartBatch(Instant now, PeerId from, const Wire& wire, pb::CommandReply& reply, Outbox& out);
  // Returns when the start timeout lets the batch start, or kNever.
  Instant StartDue(const Batch& batch) const;
  void TryStart(Instant now, Batch& batch, Outbox& outbox);
  void ApplyStart(Instant now, const pb::BatchWish& wish, Batch& batch, Outbox& outbox);
  // `joined`: kNever if the worker was there at the start, or if the time is unknown.
  void Serve(Batch& batch, Member& worker, Instant joined);

 private:
  bool MayStart(const Batch& batch) const;

  ControllerState& state_;
};

}  // namespace fanmill::control

#endif  // FANMILL_CONTROLLER_BATCH_BATCH_STARTS_H_
