// The ledger's rows: what is written down, and what is done about each once it is durable.
#include <algorithm>
#include <utility>

#include "lib/core/task_set.h"
#include "sink/ledger.h"

namespace fanmill {
namespace {

struct TaskBounds {
  uint64_t lowest;
  uint64_t highest;
};

TaskBounds BoundsOf(const pb::TaskSet& tasks) {
  if (IsContiguous(tasks)) return {tasks.first(), tasks.first() + tasks.count() - 1};
  TaskBounds bounds{UINT64_MAX, 0};
  ForEachTask(tasks, [&bounds](uint64_t, uint64_t task) {
    bounds = {std::min(bounds.lowest, task), std::max(bounds.highest, task)};
  });
  return bounds;
}

// REQUIRES: the row has results or FINAL_FAILED.
TaskBounds BoundsOf(const LedgerRow& row) {
  if (row.record == nullptr) return BoundsOf(row.envelope->results().tasks());
  return {row.record->final_failed().task(), row.record->final_failed().task()};
}

}  // namespace

// ---- Arriving -----------------------------------------------------------------------------------

// Only the ventilator gives a number its stamp, because a worker may have results of a lost batch.
void Ledger::OnFromWorker(Instant now, const Wire& wire, Outbox& outbox) {  // R213
  const Batch* const batch = batches_.Find(StampedBatch(*wire.envelope));
  if (wire.envelope->stamp() != 0 && (batch == nullptr || !batch->IsNamed())) {
    Count("early_result");
    return early_.Keep(wire);
  }
  wire.envelope->has_results() ? OnResults(now, wire, outbox) : OnPart(now, wire, outbox);
}

void Ledger::OnResults(Instant now, const Wire& wire, Outbox& outbox) {
  const pb::ResultChunk& chunk = wire.envelope->results();
  Batch* batch = BatchFor(chunk.batch(), now, outbox);
  if (batch == nullptr) return;
  if (batch->forgotten()) return Count("R68");
  if (batch->fold.sealed() && BoundsOf(chunk.tasks()).highest >= batch->fold.tasks()) {
    return Count("stray_task");
  }
  const std::optional<Wire> kept = admission_.AdmitResults(wire, *batch, SceneNow(now, outbox));
  if (kept.has_value()) commit_.WriteFrame(chunk.batch(), *kept, now, outbox);
}

void Ledger::OnPart(Instant now, const Wire& wire, Outbox& outbox) {
  const pb::OutputPart& part = wire.envelope->output();
  Batch* batch = BatchFor(part.batch(), now, outbox);
  if (batch == nullptr) return;
  if (batch->forgotten()) return Count("R68");
  if (part.part() >= kPartsPerStreamMax) return Count("stray_part");
  // R64: whoever sends its parts again must not fill the ledger with them.
  if (!batch->fold.NeedsPart(part) || batch->arriving.contains(PartKey(part))) {
    return Count("needless_part");
  }
  if (!admission_.AdmitPart(wire, *batch, SceneNow(now, outbox))) return;
  batch->arriving.insert(PartKey(part));
  commit_.WriteFrame(part.batch(), wire, now, outbox);
}

// R76. An epoch is for ever, so it is believed only of whom the controller welcomed.
bool Ledger::Admits(const pb::Envelope& envelope, Instant now, Outbox& outbox) {
  const uint64_t ventilator_epoch = envelope.epoch();
  // The controller may yet refuse this sink, whose results would then be lost.
  const bool may_be_stranger =
      member_.identity().cluster == 0 && ventilator_epoch != ventilator_epoch_;
  if (envelope.cluster() == 0 || ventilator_epoch < ventilator_epoch_ || may_be_stranger) {
    Count("R76");
    return false;
  }
  if (ventilator_epoch > ventilator_epoch_) {
    ventilator_epoch_ = ventilator_epoch;
    pb::LedgerRecord record;
    record.set_ventilator_epoch(ventilator_epoch);
    ventilator_epoch_row_ = commit_.WriteRecord(0, std::move(record), now, outbox);
  }
  return true;
}

void Ledger::Open(uint32_t number, uint64_t stamp, const std::string& owner, Instant now,
                  Outbox& outbox) {
  Batch* batch = BatchFor(number, now, outbox);
  if (batch == nullptr) return;
  batch->fold.TakeStamp(stamp);
  batch->TakeOwner(owner);
  if (batch->fold.opened() || std::exchange(batch->opening, true)) return;
  Count("R78");
  pb::LedgerRecord record;
  record.mutable_opened()->set_batch(number);
  record.mutable_opened()->set_stamp(stamp);
  record.set_owner(batch->owner);
  commit_.WriteRecord(number, std::move(record), now, outbox);
  for (const Wire& wire : early_.Take(number)) OnWire(now, {Channel::kResults}, wire, outbox);
}

void Ledger::WriteFacts(const pb::BatchFacts& facts, Instant now, Outbox& outbox) {
  // A mere question about a batch leaves no entry. R75, R170
  const bool only_asks =
      !facts.started() && !facts.sealed() && !facts.cancelled() && facts.finalise().empty();
  Batch* batch = only_asks ? batches_.Find(facts.batch()) : BatchFor(facts.batch(), now, outbox);
  if (batch == nullptr) return;
  if (batch->fold.closed() || StampsDiffer(facts.stamp(), batch->fold.stamp())) return;
  if (!only_asks) {
    batch->fold.TakeStamp(facts.stamp());
    batch->TakeOwner(facts.owner());
  }
  if (facts.started()) Open(facts.batch(), facts.stamp(), facts.owner(), now, outbox);
  if (facts.sealed() && !batch->fold.sealed() && !std::exchange(batch->sealing, true)) {
    pb::LedgerRecord record;
    record.mutable_sealed()->set_batch(facts.batch());
    record.mutable_sealed()->set_tasks(facts.tasks());
    commit_.WriteRecord(facts.batch(), std::move(record), now, outbox);
  }
  const RangeSet oks = facts.finalise().empty() ? RangeSet() : commit_.WaitingOks(facts.batch());
  for (const pb::AttemptFailure& failure : facts.finalise()) {
    if (!oks.Contains(failure.task())) Finalise(*batch, failure, now, outbox);  // R63
  }
  batch->keep_open = facts.keep_open();
  CloseIfComplete(*batch, now, outbox);
  if (facts.cancelled()) Close(*batch, true, facts.tasks(), now, outbox);
}

// R63: a row never contradicts an earlier one, even if that one is not durable yet. The ventilator
// repeats its request until the task has an end.
void Ledger::Finalise(Batch& batch, const pb::AttemptFailure& failure, Instant now,
                      Outbox& outbox) {
  if (batch.closing || batch.fold.IsTerminal(failure.task())) return;
  if (!batch.finalising.insert(failure.task()).second) return;
  Count("R63");
  pb::LedgerRecord record;
  *record.mutable_final_failed() = failure;
  record.mutable_final_failed()->set_batch(batch.fold.batch());
  if (const auto place = batch.fold.PlaceOf(failure)) *record.mutable_attempt() = *place;
  commit_.WriteRecord(batch.fold.batch(), std::move(record), now, outbox);
}

// R77. `tasks`: how many the batch has, as far as anybody knows.
void Ledger::Close(Batch& batch, bool cancelled, uint64_t tasks, Instant now, Outbox& outbox) {
  if (batch.fold.closed() || std::exchange(batch.closing, true)) return;
  Count("R77");
  pb::LedgerRecord record;
  record.set_owner(batch.owner);
  pb::BatchClosed& closed = *record.mutable_closed();
  closed = batch.fold.Closed();
  closed.set_cancelled(cancelled);
  closed.set_cancelled_tasks(tasks - std::min(tasks, batch.fold.terminal()));
  commit_.WriteRecord(batch.fold.batch(), std::move(record), now, outbox);
}

// ---- Durable ------------------------------------------------------------------------------------

void Ledger::OnRecovered(Instant now, const JournalRecovered& page, Outbox& outbox) {
  if (phase_ != Phase::kRecovering) return Count("unexpected");
  for (const JournalRow& row : page.rows) {
    commit_.Recovered(row.sequence);
    if (IsOfStore(row.batch)) {
      pace_.Passed(row.bytes.bytes.size());
      continue;
    }
    const std::optional<LedgerRow> parsed = ParseRow(row, now);
    if (parsed.has_value()) {
      const bool forgotten = parsed->record != nullptr && parsed->record->has_forgotten();
      forgotten ? LoadForgotten(*parsed, now, outbox) : Apply(*parsed, now);
      continue;
    }
    Count("bad_row");
    damaged_.insert(row.sequence);
  }
  if (!page.last || done_) return;
  if (!damaged_.empty()) {
    notices_.push_back("ignoring damaged rows of the ledger (" + std::to_string(damaged_.size()) +
                       "); their tasks run again if the batch has not ended");
  }
  commit_.Recovered(std::max(commit_.durable(), page.written));
  reads_.Recovered(commit_.durable());
  phase_ = Phase::kServing;
  if (commit_.durable() > 0) deletions_.OnRestart(now);
  if (commit_.durable() > 0 && options_.has_store) store_.Load(1, outbox);
  for (const uint32_t number : touched_) {
    if (Batch* batch = batches_.Find(number)) batch->recovered = true;
  }
  // R148: only the ventilator knows whether a copy of a task still runs.
  for (auto& [number, batch] : batches_.all()) {
    batch.keep_open = true;
    owners_.AddIfMissing(batch);
    if (batch.begun) begun_.insert(number);
  }
  touched_.clear();
  deletions_.DeleteDiscarded(SceneNow(now, outbox));
  if (member_.joined()) OnState(now, outbox);  // what was heard meanwhile
  if (member_.joined() && LastOpened() > member_.state().batches_through())
    member_.News(now);  // R17
  SaveWhenDue(now, outbox);
}

void Ledger::OnDurable(Instant now, uint64_t through, Outbox& outbox) {
  while (const std::optional<LedgerRow> row = commit_.TakeDurable(through)) Apply(*row, now);
  const LedgerScene scene = SceneNow(now, outbox);
  deletions_.DeleteDiscarded(scene);
  for (const uint32_t number : touched_) {
    if (room_.Yields(*batches_.Find(number))) acks_.Yielding(number);
  }
  CloseComplete(now, outbox);
  deletions_.KeepNewest(scene);
  reads_.Advance(scene);  // first, for people wait there
  acks_.Flush(member_.identity(), commit_.durable(), room_.ReportedBytes(), outbox);
  AnswerAskers(now, outbox);
  store_.OnDurable(scene);
  SaveWhenDue(now, outbox);
}

void Ledger::CloseComplete(Instant now, Outbox& outbox) {
  for (const uint32_t number : std::exchange(touched_, {})) {
    CloseIfComplete(*batches_.Find(number), now, outbox);
  }
}

void Ledger::CloseIfComplete(Batch& batch, Instant now, Outbox& outbox) {
  if (batch.fold.IsComplete() && !batch.keep_open) Close(batch, false, 0, now, outbox);
}

void Ledger::Apply(const LedgerRow& row, Instant now) {
  pace_.Passed(row.bytes);
  if (IsOfStore(row.batch)) return;
  if (row.record != nullptr && row.record->has_forgotten()) return;  // was done when it was written
  if (row.record != nullptr && row.record->has_ventilator_epoch()) {
    ventilator_epoch_ = std::max(ventilator_epoch_, row.record->ventilator_epoch());
    return;
  }
  if (row.record != nullptr && row.record->has_released()) return ApplyReleased(row);
  Batch* batch = batches_.Make(row.batch);
  if (batch == nullptr) return Count("stray_batch");
  if (batch->forgotten()) return;  // it came before that was decided
  batch->bytes += row.bytes;
  touched_.insert(row.batch);
  if (!batch->begun && (row.record == nullptr || row.record->has_opened())) Begin(*batch);
  if (row.record != nullptr) {
    ApplyRecord(*batch, row, now);
  } else if (row.envelope->has_results()) {
    ApplyResults(*batch, row, now);
  } else {
    ApplyPart(*batch, row);
  }
  if (batch->fold.last_terminal_row() == row.sequence) {
    const TaskBounds tasks = BoundsOf(row);
    batch->end_rows.Add(row.sequence, batch->bytes, tasks.lowest, tasks.highest);
  }
}

void Ledger::Begin(Batch& batch) {
  batch.begun = true;
  batch.begun_at = member_.newest();
  begun_.insert(batch.fold.batch());
}

// R105. Of a batch that is known from its rows it says nothing new.
void Ledger::ApplyReleased(const LedgerRow& row) {
  const pb::ReleasedFact& released = row.record->released();
  if (phase_ != Phase::kRecovering) return;
  Batch* batch = batches_.Make(released.batch());
  if (batch == nullptr) return Count("stray_batch");
  if (batch->forgotten()) return;
  batch->TakeOwner(row.record->owner());
  batch->released_row = row.sequence;
  if (released.bytes() > 0) {  // A checkpoint may have counted the deleted rows.
    batch->released_bytes = batch->bytes - std::min(batch->bytes, released.bytes());
    deletions_.OnReleased(released);
  }
  batch->fold.ApplyReleased(released, row.arrived);
  touched_.insert(released.batch());
  if (released.opened()) Begin(*batch);
}

void Ledger::ApplyPart(Batch& batch, const LedgerRow& row) {
  const pb::OutputPart& part = row.envelope->output();
  batch.arriving.erase(PartKey(part));
  if (part.part() == kDiscardingPart)
    return deletions_.DiscardParts(batch, part.task(), part.chunk(), part.stream());
  if (!batch.fold.ApplyPart(row.sequence, part, row.bytes)) Count("stray_part");
}

void Ledger::ApplyResults(Batch& batch, const LedgerRow& row, Instant now) {
  const pb::ResultChunk& chunk = row.envelope->results();
  BatchFold::Applied applied = batch.fold.ApplyResults(row.sequence, chunk, now);
  if (phase_ == Phase::kRecovering) return;
  if (!applied.counts) return Count("R64");
  batch.stalled_requests = 0;
  admission_.OnCounted(chunk);
  if (applied.late > 0) Count("R61"), Count("late", applied.late);
  if (applied.late == chunk.tasks().count()) Count("R60");
  if (!applied.failed.empty()) Count("R62");
  if (!chunk.whole()) Count("R67");
  if (ack_link_.connected()) acks_.Chunk(chunk, std::move(applied.failed));
}

void Ledger::ApplyRecord(Batch& batch, const LedgerRow& row, Instant now) {
  const pb::LedgerRecord& record = *row.record;
  batch.TakeOwner(record.owner());
  switch (record.fact_case()) {
    case pb::LedgerRecord::kOpened:
      batch.opening = false;
      batch.fold.TakeStamp(record.opened().stamp());
      return batch.fold.Open(row.arrived);
    case pb::LedgerRecord::kSealed:
      batch.sealing = false;
      return batch.fold.Seal(record.sealed().tasks());
    case pb::LedgerRecord::kFinalFailed:
      batch.finalising.erase(record.final_failed().task());
      batch.fold.ApplyFinalFailed(row.sequence, record.final_failed(), now, record.attempt().row());
      return;
    case pb::LedgerRecord::kClosed:
      batch.closing = false;
      if (!batch.fold.closed()) deletions_.OnEnded(row.batch);
      batch.fold.ApplyClosed(record.closed(), now);
      LimitDetails(batch);
      owners_.AddIfMissing(batch);
      if (ack_link_.connected() && phase_ != Phase::kRecovering) {
        acks_.Closed(batch.fold.Closed());
      }
      return;
    default:
      return;
  }
}

}  // namespace fanmill
