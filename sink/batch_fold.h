// BatchFold: what became of one batch, as a fold of its ledger rows in sequence order. It decides
// which record of a task is its end; nothing else does. Rows come here when they are durable, live
// and at recovery by the same calls, and what they came to can be saved and loaded (R106), so a
// restarted sink knows exactly what it knew.
//
//   task:  nothing --OK--> ok        first wins; whatever comes later is late
//             |  --FINAL_FAILED--> failed
//             +--failed attempt--> nothing (the ventilator decides)
//   batch: open -> sealed -> closed (done when terminal = tasks; or cancelled, at any time)
#ifndef FANMILL_SINK_BATCH_FOLD_H_
#define FANMILL_SINK_BATCH_FOLD_H_

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/container/btree_map.h"
#include "lib/core/instant.h"
#include "lib/details/details_fold.h"
#include "proto/records.pb.h"
#include "sink/checkpoint_writer.h"
#include "sink/failed_attempts.h"
#include "sink/failure_kinds.h"
#include "sink/output_parts.h"
#include "sink/result_columns.h"
#include "sink/run_totals.h"
#include "sink/sparse_bitmap.h"

namespace fanmill {

class BatchFold {
 public:
  explicit BatchFold(uint32_t batch) : batch_(batch) {}

  // What a result chunk came to.
  struct Applied {
    bool counts = true;                      // false: parts of its large outputs are missing
    uint64_t late = 0;                       // tasks that had their end before
    std::vector<pb::AttemptFailure> failed;  // tasks of it that are not ok, for the ack
  };

  // ---- Rows, in sequence order ----
  void Open(Instant arrived);
  void Seal(uint64_t tasks);  // the first count stands
  Applied ApplyResults(uint64_t sequence, const pb::ResultChunk& chunk, Instant now);
  bool ApplyPart(uint64_t sequence, const pb::OutputPart& part, uint64_t row_bytes = 0) {
    return parts_.Add(sequence, part, row_bytes);
  }
  // Whether the part is of use: its task has no end yet, and the part is not there.
  bool NeedsPart(const pb::OutputPart& part) const {
    return IsOpen(part.task()) && !parts_.Has(part);
  }
  // `attempt_row`: the row to which the record points. If it is 0, the fold keeps the attempt.
  void ApplyFinalFailed(uint64_t sequence, const pb::AttemptFailure& failure, Instant now,
                        uint64_t attempt_row = 0);
  void ApplyClosed(const pb::BatchClosed& closed, Instant now);
  // R105: what stands for rows that are there no more, and what it says when they are to go.
  void ApplyReleased(const pb::ReleasedFact& released, Instant now);
  pb::ReleasedFact Released() const;
  // Frees the memory that only a reader of these deleted rows would need. R105
  void ForgetRows(std::vector<uint64_t> rows);
  // R68: its rows are gone. What was needed to read them goes, all that is counted stays.
  // REQUIRES: closed(), and no row of it comes any more.
  void Shed();
  // R142: of its details, only the failures stay. REQUIRES: closed().
  void ShedDetails() { details_.KeepOnlyFailures(); }
  bool DropErrorLines() { return details_.DropErrorLines(); }
  // The first stamp stands. It counts before its row is durable. R213
  void TakeStamp(uint64_t stamp) { stamp_ = stamp_ != 0 ? stamp_ : stamp; }
  // After recovery the clock's true start is unknown; the controller remembers it.
  void ClockIs(Instant started, Instant ended);
  // Returns true if the clock lacks a second or more since that start, as it does after a sleep.
  bool HasMissedTime(Instant started) const {
    return clock_runs_ && started + Seconds(1) <= started_at_;
  }
  Duration ElapsedAt(Instant at) const { return clock_runs_ ? at - started_at_ : Duration{0}; }
  // Returns the end that the batch has if it is closed now.
  Instant EndIfClosed(bool cancelled, Instant now) const {
    return cancelled || terminal() == 0 || !clock_runs_ ? now : ended_at_;
  }

  // ---- Checkpoints: fold_checkpoint.cc ----
  pb::FoldHead Head(Instant now) const;  // what is said once, beside what the ledger itself knows
  void Save(CheckpointWriter& writer) const;  // and all the rest
  void SaveSkipped(absl::FunctionRef<void(const pb::SkippedRow&)> take) const;
  // Takes in what was saved, the head first. False: it says what no fold can.
  // REQUIRES: no row was applied yet.
  bool Load(Instant now, const pb::FoldCheckpoint& saved);

  // ---- What is known ----
  uint32_t batch() const { return batch_; }
  uint64_t stamp() const { return stamp_; }
  bool IsTerminal(uint64_t task) const { return ok_.Test(task) || failed_.Test(task); }
  uint64_t terminal() const { return ok_.count() + failed_.count(); }
  const SparseBitmap& ok() const { return ok_; }
  const SparseBitmap& failed() const { return failed_; }
  const FailedAttempts& attempts() const { return attempts_; }
  const OutputParts& parts() const { return parts_; }
  OutputParts& parts() { return parts_; }
  bool opened() const { return opened_; }
  bool sealed() const { return sealed_; }
  uint64_t tasks() const { return tasks_; }  // when sealed
  bool closed() const { return closed_; }
  bool cancelled() const { return cancelled_; }  // when closed
  // A batch that --halt has ended is cancelled too, but its results are still wanted. R68
  bool IsComplete() const;         // sealed, and each of its tasks has its end
  pb::BatchClosed Closed() const;  // as it stands; final when closed()
  pb::BatchSummary Summary(Instant now) const;
  void AddEnds(pb::BatchSummary& summary) const;  // R244
  const DetailsFold& details() const { return details_; }

  // ---- For reading the rows again ----
  uint64_t last_terminal_row() const { return last_terminal_row_; }  // 0: none
  // Whether the row counts, and the result at `index` of it was the first for its task. What is
  // not OK is no end all the same.
  bool IsFirst(uint64_t sequence, uint64_t index) const;
  // Returns the place of the attempt's result if the fold still has the attempt.
  std::optional<pb::AttemptPlace> PlaceOf(const pb::AttemptFailure& failure) const;

  void CheckInvariants() const;

 private:
  bool IsOpen(uint64_t task) const { return !closed_ && !IsTerminal(task); }  // R61, R77
  void StartClock(Instant at);
  void EndAt(uint64_t sequence, Instant now);
  bool ApplyPlain(uint64_t sequence, const pb::ResultChunk& chunk, Instant now);
  void AddOk(const pb::ResultChunk& chunk, uint64_t index, const AttemptSpan& span,
             const TaskUsage& usage);
  void AddFailed(uint64_t sequence, const pb::ResultChunk& chunk, uint64_t index,
                 const AttemptSpan& span, const TaskUsage& usage, const ResultBytes& bytes);
  void AddFinalFailed(const pb::AttemptFailure& failure, const FailedAttempt* known);
  void TellFailed(const pb::ResultChunk& chunk, uint64_t index, uint64_t task, Applied& applied);
  void LoadHead(Instant now, const pb::FoldHead& head);
  void Skip(const pb::SkippedRow& skipped) {
    skipped_[skipped.row()].assign(skipped.index().begin(), skipped.index().end());
  }
  void SkipAll(uint64_t sequence) { skipped_[sequence].clear(); }

  uint32_t batch_;
  uint64_t stamp_ = 0;
  bool opened_ = false;
  bool sealed_ = false;
  bool closed_ = false;
  bool cancelled_ = false;
  bool halted_ = false;
  uint64_t tasks_ = 0;            // when sealed
  uint64_t cancelled_tasks_ = 0;  // when closed
  SparseBitmap ok_;
  SparseBitmap failed_;  // FINAL_FAILED
  FailureKinds failure_kinds_;
  FailedAttempts attempts_;
  OutputParts parts_;
  RunTotals totals_;
  DetailsFold details_;
  uint64_t late_ = 0;
  std::set<std::string> own_directory_hosts_;  // R289
  std::set<std::string> keeping_hosts_;        // R291
  bool clock_runs_ = false;
  Instant started_at_{};
  Instant ended_at_{};  // the last terminal record
  uint64_t last_terminal_row_ = 0;
  // Rows with late results, or that do not count: their indexes, ascending; none named: all.
  absl::btree_map<uint64_t, std::vector<uint64_t>> skipped_;
};

}  // namespace fanmill

#endif  // FANMILL_SINK_BATCH_FOLD_H_
