// WorkerReceipts: decides which receipts and accounts of the workers count. R92, R95, R101
#ifndef FANMILL_CONTROLLER_JOINING_WORKER_RECEIPTS_H_
#define FANMILL_CONTROLLER_JOINING_WORKER_RECEIPTS_H_

#include <cstdint>

#include "controller/batch/batch_ends.h"
#include "controller/book/book_compaction.h"
#include "controller/controller_state.h"

namespace fanmill::control {

class WorkerReceipts {
 public:
  WorkerReceipts(ControllerState& state, BookCompaction& compaction, BatchEnds& ends)
      : state_(state), compaction_(compaction), ends_(ends) {}

  void OnReceipts(Instant now, Member& worker, const pb::Heartbeat& heartbeat, Outbox& outbox);
  void OnReceipt(Instant now, Member& worker, const pb::Receipt& receipt, bool leaving,
                 Outbox& outbox);
  void RecoverReceipt(uint64_t row, const pb::ReceiptFact& fact);

 private:
  void OnLateReceipt(const Member& worker, const pb::Receipt& receipt, Outbox& outbox);
  void Confirm(Member& worker);
  void OnAccountSoFar(const Member& worker, const pb::SlotAccount& account);
  void OnAccount(Member& worker, const pb::SlotAccount& account, bool leaving);

  ControllerState& state_;
  BookCompaction& compaction_;
  BatchEnds& ends_;
};

}  // namespace fanmill::control

#endif  // FANMILL_CONTROLLER_JOINING_WORKER_RECEIPTS_H_
