// BookCompaction: decides which rows of the book are deleted, so that it does not grow for ever:
// those of forgotten members, and of ended batches whose report is not kept. One row keeps the
// facts that must outlive them. The history is large, so the row has it only when reports go.
#ifndef FANMILL_CONTROLLER_BOOK_BOOK_COMPACTION_H_
#define FANMILL_CONTROLLER_BOOK_BOOK_COMPACTION_H_

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "controller/controller_state.h"

namespace fanmill::control {

class BookCompaction {
 public:
  explicit BookCompaction(ControllerState& state) : state_(state) {}

  // `at`: when it joined or left; kNever: unknown.
  void WriteMember(Instant at, const Member& member, Outbox& outbox);
  void NoteRow(pb::Role role, uint64_t incarnation, uint64_t row);
  // REQUIRES: the worker has a row.
  uint64_t NewestRow(uint64_t worker) const { return member_rows_.at({pb::WORKER, worker}).back(); }
  void ForgetMembers(Outbox& outbox);
  void ForgetReports(Outbox& outbox);
  void RecoverBygone(uint64_t row, const pb::BookRecord& record);

 private:
  void WriteJobs(const std::vector<uint32_t>& batches, Outbox& outbox);
  void WriteBygone(bool has_history, Outbox& outbox);

  ControllerState& state_;
  std::map<std::pair<pb::Role, uint64_t>, std::vector<uint64_t>> member_rows_;
  std::vector<uint64_t> bygone_rows_;  // without the history
  std::vector<uint64_t> history_rows_;
};

}  // namespace fanmill::control

#endif  // FANMILL_CONTROLLER_BOOK_BOOK_COMPACTION_H_
