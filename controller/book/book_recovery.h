// BookRecovery: rebuilds the controller's state from the rows of the book after a restart.
#ifndef FANMILL_CONTROLLER_BOOK_BOOK_RECOVERY_H_
#define FANMILL_CONTROLLER_BOOK_BOOK_RECOVERY_H_

#include <cstdint>

#include "controller/batch/batch_ends.h"
#include "controller/batch/batch_starts.h"
#include "controller/batch/batch_updates.h"
#include "controller/batch/sink_queries.h"
#include "controller/book/book_compaction.h"
#include "controller/controller_state.h"
#include "controller/joining/admission.h"
#include "controller/joining/worker_receipts.h"
#include "controller/shutdown/shutdowns.h"

namespace fanmill::control {

class BookRecovery {
 public:
  BookRecovery(ControllerState& state, BookCompaction& compaction, BatchStarts& starts,
               BatchEnds& ends, SinkQueries& sink, BatchUpdates& updates, Shutdowns& shutdowns,
               WorkerReceipts& receipts, Admission& admission)
      : state_(state),
        compaction_(compaction),
        starts_(starts),
        ends_(ends),
        sink_(sink),
        updates_(updates),
        shutdowns_(shutdowns),
        receipts_(receipts),
        admission_(admission) {}

  void OnRecovered(Instant now, const JournalRecovered& page, Outbox& outbox);
  // Returns true if the signal ASK is due after a restart. R13
  bool Tick(Instant now);
  Instant NextDeadline() const { return ask_all_at_; }

 private:
  void Recover(Instant now, uint64_t row, const pb::BookRecord& record, Outbox& outbox);
  Batch& RecoverBatch(uint32_t id);
  void RecoverTimes(Instant now, const pb::BatchWish& wish, Batch& batch);
  void ResumeBatches(Instant now, Outbox& outbox);
  void RecordLostWorkers(Instant at, bool has_rebooted, Batch& batch);
  void RecoverReport(Instant now, const pb::BookRecord& record, Outbox& outbox);
  void RecoverMember(Instant now, uint64_t row, const pb::MemberFact& fact);
  void RecoverWorkerWish(uint64_t row, const pb::WorkerWish& wish, Outbox& outbox);

  ControllerState& state_;
  BookCompaction& compaction_;
  BatchStarts& starts_;
  BatchEnds& ends_;
  SinkQueries& sink_;
  BatchUpdates& updates_;
  Shutdowns& shutdowns_;
  WorkerReceipts& receipts_;
  Admission& admission_;
  Instant ask_all_at_ = kNever;
};

}  // namespace fanmill::control

#endif  // FANMILL_CONTROLLER_BOOK_BOOK_RECOVERY_H_
