// BatchEnds: cancels a batch, and decides when it has ended and when its report is final. R92,
// R95 to R97
#ifndef FANMILL_CONTROLLER_BATCH_BATCH_ENDS_H_
#define FANMILL_CONTROLLER_BATCH_BATCH_ENDS_H_

#include <cstdint>

#include "controller/book/book_compaction.h"
#include "controller/controller_state.h"

namespace fanmill::control {

class BatchEnds {
 public:
  BatchEnds(ControllerState& state, BookCompaction& compaction)
      : state_(state), compaction_(compaction) {}

  // Handles the command CANCEL. Returns false if the request waits for the book.
  bool CancelBatch(Instant now, PeerId from, const Wire& wire, pb::CommandReply& reply,
                   Outbox& out);
  void GiveUpIfLost(Instant now, Batch& batch, Outbox& outbox);
  void CancelIfHalted(Batch& batch, Outbox& outbox);
  void CancelIfEarlierFailed(Instant now, Batch& batch, Outbox& outbox);
  void ApplyKill(const pb::BatchWish& wish, Batch& batch, Outbox& outbox);
  void TryEnd(Instant now, Batch& batch, Outbox& outbox);
  void ApplyReport(Instant now, const pb::BookRecord& record, Outbox& outbox);
  void TryReport(Instant now, Batch& batch, Outbox& outbox);

 private:
  void WriteKill(Batch& batch, Outbox& outbox);
  void WriteEnd(Instant now, Batch& batch, Outbox& outbox);
  void Retire(const pb::BookRecord& reported, Outbox& outbox);

  ControllerState& state_;
  BookCompaction& compaction_;
};

}  // namespace fanmill::control

#endif  // FANMILL_CONTROLLER_BATCH_BATCH_ENDS_H_
