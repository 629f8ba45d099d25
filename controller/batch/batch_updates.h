// BatchUpdates: applies the ventilator's progress, durable rows and deadlines to the live batches,
// and then lets each batch start, end or report.
#ifndef FANMILL_CONTROLLER_BATCH_BATCH_UPDATES_H_
#define FANMILL_CONTROLLER_BATCH_BATCH_UPDATES_H_

#include "controller/batch/batch_ends.h"
#include "controller/batch/batch_starts.h"
#include "controller/batch/sink_queries.h"
#include "controller/controller_state.h"

namespace fanmill::control {

class BatchUpdates {
 public:
  BatchUpdates(ControllerState& state, BatchStarts& starts, BatchEnds& ends, SinkQueries& sink)
      : state_(state), starts_(starts), ends_(ends), sink_(sink) {}

  void OnProgress(Instant now, const pb::Heartbeat& heartbeat, Outbox& outbox);
  void OnNewVentilator();
  void CheckBatches(Instant now, Outbox& outbox);
  void ApplyWish(Instant now, const pb::BatchWish& wish, Outbox& outbox);
  void Tick(Instant now, Outbox& outbox);
  // Call this after durable rows. They may have released batches that wait.
  void OnDurable(Instant now, Outbox& outbox);
  Instant NextDeadline() const;

 private:
  Batch* BatchFor(const pb::BatchProgress& progress);
  RangeSet TakeListed(Instant now, const pb::Heartbeat& heartbeat, Outbox& outbox);
  size_t RoomForCancels() const;
  void CheckEnd(Instant now, Batch& batch, Outbox& outbox);

  ControllerState& state_;
  BatchStarts& starts_;
  BatchEnds& ends_;
  SinkQueries& sink_;
  RangeSet told_;          // The current ventilator has listed these batches, and still has them.
  uint64_t sequence_ = 0;  // It is that of the ventilator's newest heartbeat.
};

}  // namespace fanmill::control

#endif  // FANMILL_CONTROLLER_BATCH_BATCH_UPDATES_H_
