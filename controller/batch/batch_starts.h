// BatchStarts: decides when a batch starts, and records which workers serve it. R90, R91, R173
#ifndef FANMILL_CONTROLLER_BATCH_BATCH_STARTS_H_
#define FANMILL_CONTROLLER_BATCH_BATCH_STARTS_H_

#include "controller/controller_state.h"

namespace fanmill::control {

class BatchStarts {
 public:
  explicit BatchStarts(ControllerState& state) : state_(state) {}

  // Handles the command START. Returns false if the request waits for the book.
  bool StartBatch(Instant now, PeerId from, const Wire& wire, pb::CommandReply& reply, Outbox& out);
  // Moves the batches that have not started into the queue, and starts those whose turn it is.
  void StartBatches(Instant now, Outbox& outbox);
  // Returns when a start timeout lets a batch start, or kNever.
  Instant NextDeadline() const { return due_; }
  void ApplyStart(Instant now, const pb::BatchWish& wish, Batch& batch, Outbox& outbox);
  // `joined`: kNever if the worker was there at the start, or if the time is unknown.
  void Serve(Batch& batch, Member& worker, Instant joined);

 private:
  void Enqueue(Instant now, Batch& batch, Outbox& outbox);
  void StartFromLines(Instant now, Outbox& outbox);
  void Start(Instant now, Batch& batch, Outbox& outbox);

  ControllerState& state_;
  Instant due_ = kNever;
};

}  // namespace fanmill::control

#endif  // FANMILL_CONTROLLER_BATCH_BATCH_STARTS_H_
