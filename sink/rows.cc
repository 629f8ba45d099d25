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

bool HasOutput(const pb::ResultChunk& chunk) {
  return !chunk.bytes().empty() || !chunk.large().empty() || !chunk.attachment().empty();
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
  // R77: An empty batch is complete at its seal, but it has not succeeded unless it has started.
  if (facts.started() || !facts.cancelled()) CloseIfComplete(*batch, now, outbox);
  if (facts.cancelled())
    Close(*batch, facts.halted() ? Ending::kHalted : Ending::kCancelled, facts.tasks(), now,
          outbox);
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
void Ledger::Close(Batch& batch, Ending ending, uint64_t tasks, Instant now, Outbox& outbox) {
  if (batch.fold.closed() || std::exchange(batch.closing, true)) return;
  const bool cancelled = ending != Ending::kComplete;
  Count("R77");
  pb::LedgerRecord record;
  record.set_owner(batch.owner);
  record.set_is_abandoned(ending == Ending::kCancelled && batch.has_only_reader);
  pb::BatchClosed& closed = *record.mutable_closed();
  closed = batch.fold.Closed();
  closed.set_cancelled(cancelled);
  closed.set_halted(ending == Ending::kHalted);
  closed.set_cancelled_tasks(tasks - std::min(tasks, batch.fold.terminal()));
  if (options_.clock.HasDate()) {  // R91
    const Instant end = batch.fold.EndIfClosed(cancelled, now);
    *record.mutable_ended() = options_.clock.MomentOf(end);
    record.set_elapsed_us(static_cast<uint64_t>(batch.fold.ElapsedAt(end).count()));
  }
  commit_.WriteRecord(batch.fold.batch(), std::move(record), now, outbox);
}

void Ledger::NoteReads(Instant now, Outbox& outbox) {  // R68
  for (const uint32_t number : reads_.TakeRead(conversations_)) {
    Batch* const batch = batches_.Find(number);
    if (batch == nullptr || std::exchange(batch->read, true) || batch->forgotten()) continue;
    pb::LedgerRecord record;
    record.set_read(number);
    commit_.WriteRecord(number, std::move(record), now, outbox);
  }
}

// ---- Durable ------------------------------------------------------------------------------------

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
  facts_replies_.OnDurable(scene);
  store_.OnDurable(scene);
  checkpoints_.SaveWhenDue(scene);
}

void Ledger::CloseComplete(Instant now, Outbox& outbox) {
  for (const uint32_t number : std::exchange(touched_, {})) {
    CloseIfComplete(*batches_.Find(number), now, outbox);
  }
}

void Ledger::CloseIfComplete(Batch& batch, Instant now, Outbox& outbox) {
  if (batch.fold.IsComplete() && !batch.keep_open) Close(batch, Ending::kComplete, 0, now, outbox);
}

void Ledger::Apply(const LedgerRow& row, Instant now) {
  checkpoints_.OnRow(row.bytes);
  if (IsOfStore(row.batch)) return;
  if (row.record != nullptr && row.record->has_forgotten()) return;  // was done when it was written
  if (row.record != nullptr && row.record->has_ventilator_epoch()) {
    return epoch_.OnStored(row.record->ventilator_epoch());
  }
  if (row.record != nullptr && row.record->has_released()) return ApplyReleased(row);
  if (row.record != nullptr && (row.record->has_read() || row.record->has_delivered()))
    return ApplyRead(row);
  Batch* batch = batches_.Make(row.batch);
  if (batch == nullptr) return Count("stray_batch");
  if (batch->forgotten()) return;  // it came before that was decided
  batch->bytes += row.bytes;
  touched_.insert(row.batch);
  if (!batch->begun && (row.record == nullptr || row.record->has_opened())) begun_.Add(*batch);
  if (row.record != nullptr) {
    ApplyRecord(*batch, row, now);
    if (row.record->has_closed()) member_.ReportCommits(now);
  } else if (row.envelope->has_results()) {
    ApplyResults(*batch, row, now);
  } else {
    ApplyPart(*batch, row);
  }
  const bool has_failures = row.record == nullptr && !row.envelope->results().status().empty();
  if (batch->fold.last_terminal_row() == row.sequence || has_failures) {  // R161, R295
    const TaskBounds tasks = BoundsOf(row);
    batch->end_rows.Add(row.sequence, batch->bytes, tasks.lowest, tasks.highest);
  }
}

// R68. The row does not count for a run that `continue` has opened again.
void Ledger::ApplyRead(const LedgerRow& row) {
  Batch* const batch = batches_.Find(row.batch);
  if (batch == nullptr || batch->forgotten()) return;
  batch->bytes += row.bytes;
  if (!batch->fold.closed()) return;
  (row.record->has_read() ? batch->read : batch->are_files_delivered) = true;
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
  batch->may_have_output = true;
  if (released.bytes() > 0) {  // A checkpoint may have counted the deleted rows.
    batch->released_bytes = batch->bytes - std::min(batch->bytes, released.bytes());
    deletions_.OnReleased(released);
  }
  batch->fold.ApplyReleased(released, row.arrived);
  touched_.insert(released.batch());
  if (released.opened()) begun_.Add(*batch);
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
  batch.may_have_output = batch.may_have_output || HasOutput(chunk);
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
      batch.OnClosed(record.is_abandoned());
      if (phase_ == Phase::kRecovering && record.has_ended()) {  // R91
        const Instant end = options_.clock.InstantOf(record.ended(), now);
        batch.fold.ClockIs(end - Micros(std::min(record.elapsed_us(), kDurationMax)), end);
      }
      details_.OnClosed(batch);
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
