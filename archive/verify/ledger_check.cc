#include "archive/verify/ledger_check.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "lib/core/count_text.h"
#include "lib/core/limits.h"
#include "lib/core/range_set.h"
#include "lib/core/task_set.h"
#include "lib/core/validate.h"

namespace fanmill::verify {
namespace {

const char* StreamName(uint32_t stream) { return stream == 1 ? "stdout" : "stderr"; }

// Why it is no message of results; null: it is one.
const char* WhyUnreadable(const Row& row, pb::Envelope& envelope) {
  if (!envelope.ParseFromArray(row.bytes.data(), static_cast<int>(row.bytes.size()))) {
    return "the message cannot be decoded";
  }
  if (envelope.has_results()) {
    if (envelope.results().batch() != row.batch) return "the results belong to another batch";
    return WhyInvalid(envelope.results());
  }
  if (!envelope.has_output()) return "this type of message does not belong in a ledger";
  if (envelope.output().batch() != row.batch) return "the output belongs to another batch";
  return WhyInvalid(envelope.output());
}

// Why it is no record of a sink; null: it is one.
const char* WhyUnreadable(const Row& row, pb::LedgerRecord& record) {
  if (!record.ParseFromArray(row.bytes.data(), static_cast<int>(row.bytes.size()))) {
    return "the record cannot be decoded";
  }
  uint32_t batch = 0;
  switch (record.fact_case()) {
    case pb::LedgerRecord::kVentilatorEpoch:
    case pb::LedgerRecord::kForgotten:
    case pb::LedgerRecord::kReleased:
      break;
    case pb::LedgerRecord::kOpened:
      batch = record.opened().batch();
      break;
    case pb::LedgerRecord::kSealed:
      batch = record.sealed().batch();
      break;
    case pb::LedgerRecord::kClosed:
      batch = record.closed().batch();
      break;
    case pb::LedgerRecord::kRead:
      batch = record.read();
      break;
    case pb::LedgerRecord::kDelivered:
      batch = record.delivered();
      break;
    case pb::LedgerRecord::kFinalFailed:
      if (const char* why = WhyInvalid(record.final_failed())) return why;
      batch = record.final_failed().batch();
      break;
    default:
      return "this version does not know the type of the record";
  }
  return batch == row.batch ? nullptr : "the record belongs to another batch";
}

pb::Status StatusOf(const pb::ResultChunk& chunk, uint64_t index) {
  return chunk.status().empty() ? pb::OK : chunk.status(static_cast<int>(index));
}

std::string Counts(uint64_t ok, uint64_t failed) {
  return absl::StrCat(ok, " ok and ", failed, " failed");
}

}  // namespace

const LedgerBatch* LedgerCheck::Find(uint32_t batch) const {
  const auto found = batches_.find(batch);
  return found == batches_.end() ? nullptr : &found->second.told;
}

std::map<uint32_t, uint64_t> LedgerCheck::WithAttachments() const {
  std::map<uint32_t, uint64_t> found;
  for (const auto& [number, batch] : batches_) {
    if (batch.told.has_attachments) found.emplace(number, batch.told.closed_row);
  }
  return found;
}

// The newest of a batch has all that those before it had.
void LedgerCheck::TakeReleased(const Row& row) {
  if (row.is_frame || WhyUnreadable(row, record_) != nullptr || !record_.has_released()) return;
  const pb::ReleasedFact& released = record_.released();
  if (!wanted_.Has(released.batch())) return;
  Batch& batch = batches_[released.batch()] = Batch();
  batch.told.opened = released.opened();
  if (released.sealed()) batch.told.sealed = released.tasks();
  for (const bool ok : {true, false}) {
    RangeSet tasks;
    RangeSet::Unpack(ok ? released.ok() : released.failed(), kTasksPerBatchMax, &tasks);
    for (const auto& [begin, end] : tasks.ranges()) {
      for (uint64_t task = begin; task < end; ++task) {
        End(batch, task, ok);
        batch.open->released.Add(task);
      }
    }
  }
}

void LedgerCheck::Take(const Row& row, Findings& findings) {
  if (!wanted_.Has(row.batch) && row.batch != 0) return;
  const char* why = row.is_frame ? WhyUnreadable(row, envelope_) : WhyUnreadable(row, record_);
  if (why != nullptr) return findings.Add(Rule::kUnreadable, File::kLedger, row, why);
  if (row.batch == 0) {  // a ventilator's epoch, or what stays of a batch
    forgot_ |= record_.has_forgotten() || record_.has_released();
    return;
  }
  Batch& batch = batches_[row.batch];
  if (!row.is_frame) {
    TakeRecord(row, batch, findings);
  } else if (envelope_.has_results()) {
    Results(row, batch, findings);
  } else if (!IsStray(row, batch, envelope_.output().task(), findings)) {
    Part(batch);
  }
}

void LedgerCheck::TakeRecord(const Row& row, Batch& batch, Findings& findings) {
  switch (record_.fact_case()) {
    case pb::LedgerRecord::kOpened:
      batch.told.opened = true;
      return;
    case pb::LedgerRecord::kSealed:
      return Seal(row, batch, findings);
    case pb::LedgerRecord::kFinalFailed:
      return FinalFailed(row, batch, findings);
    case pb::LedgerRecord::kClosed:
      return Close(row, batch, findings);
    default:
      return;
  }
}

// ---- results ------------------------------------------------------------------------------------

// R61, R62, R64
void LedgerCheck::Results(const Row& row, Batch& batch, Findings& findings) const {
  const pb::ResultChunk& chunk = envelope_.results();
  batch.told.has_attachments |= !chunk.attachment().empty();
  if (batch.told.closed_row == 0 && !AllPartsAreThere(row, batch, findings)) return;
  ForEachTask(chunk.tasks(), [&](uint64_t index, uint64_t task) {
    if (IsStray(row, batch, task, findings)) return;
    if (batch.told.closed_row == 0 && batch.open->released.Has(task)) return;
    if (batch.told.closed_row != 0 || batch.HasEnd(task)) {
      ++batch.told.late;
    } else if (StatusOf(chunk, index) == pb::OK) {
      End(batch, task, true);
    }
  });
}

void LedgerCheck::Part(Batch& batch) const {
  const pb::OutputPart& part = envelope_.output();
  if (batch.told.closed_row == 0 && !batch.HasEnd(part.task())) batch.open->parts.Add(part);
}

// Which tasks there are, the manifest says, and once it has forgotten the batch the seal in the
// ledger. Until a batch is sealed nobody does: results may come before their tasks are durable
// (R113).
bool LedgerCheck::IsStray(const Row& row, Batch& batch, uint64_t task, Findings& findings) const {
  const ManifestBatch* appended = manifest_.Find(row.batch);
  std::optional<uint64_t> tasks = batch.told.sealed;
  if (appended != nullptr && appended->seal_row != 0) tasks = appended->tasks;
  if (task >= tasks.value_or(kTasksPerBatchMax)) {
    findings.Add(Rule::kStray, File::kLedger, row,
                 absl::StrCat("there is no such task: the batch has at most ",
                              tasks.value_or(kTasksPerBatchMax)),
                 task);
    return true;
  }
  if (task >= batch.highest) {
    batch.highest = task + 1;
    batch.highest_row = row.sequence;
  }
  return false;
}

// R64: whether the results count. Of a task that has its end no parts are needed.
bool LedgerCheck::AllPartsAreThere(const Row& row, Batch& batch, Findings& findings) const {
  const pb::ResultChunk& chunk = envelope_.results();
  Open& open = *batch.open;
  for (const pb::LargeOutput& large : chunk.large()) {
    if (batch.HasEnd(large.task())) continue;
    const std::optional<uint32_t> part = open.parts.FirstMissing(chunk.chunk(), large);
    if (!part.has_value()) continue;
    ForEachTask(chunk.tasks(), [&](uint64_t, uint64_t task) {
      if (batch.HasEnd(task)) return;
      open.incomplete[task] = {row.sequence, large.stream(), *part, large.parts()};
    });
    return false;
  }
  for (const pb::LargeOutput& large : chunk.large()) {
    if (batch.HasEnd(large.task()) || large.parts() == 0) continue;
    const uint64_t size = open.parts.Size(chunk.chunk(), large);
    if (size == large.size()) continue;
    findings.Add(Rule::kParts, File::kLedger, row,
                 absl::StrCat("its ", StreamName(large.stream()), " has ", large.size(),
                              " bytes, but the stored parts have ", size),
                 large.task());
  }
  return true;
}

void LedgerCheck::End(Batch& batch, uint64_t task, bool ok) const {
  Open& open = *batch.open;
  (ok ? open.ok : open.failed).Add(task);
  ++(ok ? batch.told.ok : batch.told.failed);
  open.parts.Forget(task);
  if (!open.incomplete.empty()) open.incomplete.erase(task);
}

// ---- records ------------------------------------------------------------------------------------

// R63
void LedgerCheck::FinalFailed(const Row& row, Batch& batch, Findings& findings) const {
  const uint64_t task = record_.final_failed().task();
  if (IsStray(row, batch, task, findings)) return;
  if (batch.told.closed_row != 0) {
    return findings.Add(
        Rule::kAfterClosed, File::kLedger, row,
        absl::StrCat("FINAL_FAILED after row ", batch.told.closed_row, " closed the batch"), task);
  }
  if (batch.open->released.Has(task)) return;
  if (batch.HasEnd(task)) {
    return findings.Add(Rule::kFinalFailed, File::kLedger, row,
                        batch.open->ok.Has(task) ? "FINAL_FAILED, but the task had already ended OK"
                                                 : "a second FINAL_FAILED for this task",
                        task);
  }
  End(batch, task, false);
}

void LedgerCheck::Seal(const Row& row, Batch& batch, Findings& findings) const {
  const uint64_t tasks = record_.sealed().tasks();
  if (batch.told.sealed.has_value()) {
    if (tasks == *batch.told.sealed) return;
    return findings.Add(
        Rule::kSealed, File::kLedger, row,
        absl::StrCat("this row seals the batch at ", CountText(tasks, "task"), ", but row ",
                     batch.told.seal_row, " sealed it at ", *batch.told.sealed));
  }
  batch.told.sealed = tasks;
  batch.told.seal_row = row.sequence;
  if (batch.highest <= tasks) return;
  findings.Add(Rule::kStray, File::kLedger, row,
               absl::StrCat("this row seals the batch at ", CountText(tasks, "task"), ", but row ",
                            batch.highest_row, " has a result of this task"),
               batch.highest - 1);
}

// R77
void LedgerCheck::Close(const Row& row, Batch& batch, Findings& findings) const {
  const pb::BatchClosed& closed = record_.closed();
  LedgerBatch& told = batch.told;
  if (told.closed_row != 0) {
    return findings.Add(Rule::kAfterClosed, File::kLedger, row,
                        absl::StrCat("a second CLOSED, after row ", told.closed_row));
  }
  told.closed_row = row.sequence;
  told.cancelled = closed.cancelled();
  const uint64_t sum = closed.ok() + closed.failed() + closed.cancelled_tasks();
  // Without a seal more may have ended than were told to be there: R113.
  told.tasks = told.sealed.value_or(std::max(sum, told.ok + told.failed));
  const uint64_t before = findings.count();
  if (closed.cancelled()) {
    told.cancelled_tasks = told.tasks - std::min(told.tasks, told.ok + told.failed);
    CloseAsCancelled(row, batch, findings);
  } else {
    CloseAsDone(row, batch, findings);
  }
  told.disputed = findings.count() > before;
  batch.open.reset();
}

void LedgerCheck::CloseAsDone(const Row& row, const Batch& batch, Findings& findings) const {
  const pb::BatchClosed& closed = record_.closed();
  const LedgerBatch& told = batch.told;
  if (!told.sealed.has_value()) {
    findings.Add(Rule::kClosed, File::kLedger, row,
                 "CLOSED as done, but no row before it seals the batch");
  }
  if (told.ok + told.failed < told.tasks) return TellWithoutEnd(row, batch, findings);
  if (closed.ok() == told.ok && closed.failed() == told.failed && closed.cancelled_tasks() == 0) {
    return;
  }
  findings.Add(Rule::kClosed, File::kLedger, row,
               absl::StrCat("CLOSED says ", closed.ok(), " ok, ", closed.failed(), " failed and ",
                            closed.cancelled_tasks(), " cancelled, but the rows before it have ",
                            Counts(told.ok, told.failed)));
}

// Its numbers are of what was durable when the cancel came; rows that came in between count too.
void LedgerCheck::CloseAsCancelled(const Row& row, const Batch& batch, Findings& findings) const {
  const pb::BatchClosed& closed = record_.closed();
  const LedgerBatch& told = batch.told;
  const uint64_t sum = closed.ok() + closed.failed() + closed.cancelled_tasks();
  const bool of_another_sum = told.sealed.has_value() && sum != told.tasks;
  if (of_another_sum || told.ok + told.failed > told.tasks) {
    findings.Add(
        Rule::kClosed, File::kLedger, row,
        absl::StrCat("CLOSED adds up to ", CountText(sum, "task"),
                     ", but the rows before it have a seal at ", CountText(told.tasks, "task"),
                     " and ", CountText(told.ok + told.failed, "outcome")));
  } else if (closed.ok() > told.ok || closed.failed() > told.failed) {
    findings.Add(Rule::kClosed, File::kLedger, row,
                 absl::StrCat("CLOSED says ", Counts(closed.ok(), closed.failed()),
                              ", but the rows before it have only ", Counts(told.ok, told.failed)));
  }
}

void LedgerCheck::TellWithoutEnd(const Row& row, const Batch& batch, Findings& findings) const {
  const std::map<uint64_t, Incomplete>& incomplete = batch.open->incomplete;
  for (const auto& [task, result] : incomplete) {
    findings.Add(Rule::kParts, File::kLedger, row,
                 absl::StrCat("CLOSED as done, but the only result of this task, in row ",
                              result.row, ", lacks part ", result.part + 1, " of ", result.parts,
                              " of its ", StreamName(result.stream)),
                 task);
  }
  const uint64_t without = batch.told.tasks - batch.told.ok - batch.told.failed;
  if (without <= incomplete.size()) return;
  uint64_t first = 0;
  while (batch.HasEnd(first) || incomplete.contains(first)) ++first;
  const uint64_t others = without - incomplete.size() - 1;
  findings.Add(Rule::kNoEnd, File::kLedger, row,
               absl::StrCat("CLOSED as done, but ",
                            others == 0 ? "this task has"
                                        : absl::StrCat("this task and ", others, " more have"),
                            " no outcome in the rows before it"),
               first);
}

}  // namespace fanmill::verify
