// The ledger's recovery from its newest checkpoint and the later rows, and its restart after it has
// found a damaged row. R106, R111
#include <algorithm>
#include <utility>

#include "sink/ledger.h"

namespace fanmill {

void Ledger::OnCheckpoint(Instant now, const JournalCheckpoint& piece) {
  if (phase_ != Phase::kRecovering) return Count("unexpected");
  const std::optional<pb::LedgerCheckpoint> saved = checkpoints_.Load(piece);
  const Instant then = checkpoints_.SavedAt(now);
  const auto loads = [&](const pb::FoldCheckpoint& fold) {
    return LoadFold(then, fold) != nullptr;
  };
  if (!saved.has_value() || !std::ranges::all_of(saved->folds(), loads)) {
    refused_checkpoint_ = done_ = true;  // Its checksum is right, so the disk is not the cause.
    notices_.push_back("this version cannot read the ledger's checkpoint at row " +
                       std::to_string(piece.through) +
                       "; start the sink with the version of Fanmill that wrote it");
    return;
  }
  if (piece.piece + 1 < piece.pieces) return;
  Count("R106");
  commit_.Recovered(piece.through);
}

void Ledger::OnRecovered(Instant now, const JournalRecovered& page, Outbox& outbox) {
  if (phase_ != Phase::kRecovering) return Count("unexpected");
  for (const JournalRow& row : page.rows) {
    commit_.Recovered(row.sequence);
    if (IsOfStore(row.batch)) {
      checkpoints_.OnRow(row.bytes.bytes.size());
      continue;
    }
    const std::optional<LedgerRow> parsed = ParseRow(row, now);
    if (parsed.has_value()) {
      if (parsed->record != nullptr && parsed->record->has_known())
        deletions_.OnKnown(row.sequence, parsed->record->known(), outbox);
      const bool forgotten = parsed->record != nullptr && parsed->record->has_forgotten();
      forgotten ? LoadForgotten(*parsed, now, outbox) : Apply(*parsed, now);
      continue;
    }
    Count("bad_row");
    checkpoints_.AddDamaged(row.sequence);
  }
  if (!page.last || done_) return;
  if (checkpoints_.damaged() > 0) {
    notices_.push_back("ignoring damaged rows of the ledger (" +
                       std::to_string(checkpoints_.damaged()) +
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
  }
  touched_.clear();
  deletions_.DeleteDiscarded(SceneNow(now, outbox));
  if (member_.joined()) OnState(now, outbox);  // what was heard meanwhile
  if (member_.joined() && LastOpened() > member_.state().batches_through())
    member_.News(now);  // R17
  checkpoints_.SaveWhenDue(SceneNow(now, outbox));
}

// Null when it makes no sense.
Batch* Ledger::LoadFold(Instant now, const pb::FoldCheckpoint& saved) {
  Batch* batch = batches_.Make(saved.batch());
  if (batch == nullptr || !batch->fold.Load(now, saved)) return nullptr;
  details_.OnLoaded(saved.details().size());
  batch->may_have_output = batch->fold.terminal() > 0 || !batch->fold.attempts().empty();
  if (!saved.has_head()) return batch;
  batch->bytes = saved.head().bytes();
  batch->forgotten_row = saved.head().forgotten_row();
  batch->owner = saved.head().owner();
  batch->pruned_by = saved.head().pruned_by();
  batch->read = saved.head().read();
  batch->are_files_delivered = saved.head().delivered();
  batch->released_bytes = saved.head().released_bytes();
  batch->released_row = saved.head().released_row();
  if (saved.head().begun()) begun_.Add(*batch);
  if (batch->forgotten()) return batch;
  batch->end_rows.Load(saved.head());
  touched_.insert(saved.batch());
  return batch;
}

// R68: a row says that a batch was forgotten. What still came of its rows is not worth having, and
// the journal may not have heard of it.
void Ledger::LoadForgotten(const LedgerRow& row, Instant now, Outbox& outbox) {
  const pb::FoldCheckpoint& end = row.record->forgotten();
  deletions_.Erase(end.batch());
  touched_.erase(end.batch());
  Batch* batch = LoadFold(now, end);
  if (batch == nullptr) return Count("stray_batch");
  batch->forgotten_row = row.sequence;
  deletions_.OnForgotten(end.batch());
  outbox.Send(PeerId{Channel::kJournal}, JournalForget{end.batch()});
}

// R111. The tasks of an ended batch cannot run again, so its readers get a report of the loss.
bool Ledger::BeginsAgainFor(const JournalRows& rows, Outbox& outbox) {
  if (done_ || phase_ == Phase::kLeaving) return false;
  for (const JournalRow& row : rows.rows) {
    if (!row.bytes.bytes.empty() || !checkpoints_.AddDamaged(row.sequence)) continue;
    const Batch* batch = batches_.Find(row.batch);
    if (batch == nullptr || batch->forgotten() || batch->fold.closed()) continue;
    Count("R111");
    begins_again_ = done_ = true;
    notices_.push_back("row " + std::to_string(row.sequence) + " of the ledger (batch " +
                       std::to_string(row.batch) +
                       ") is damaged; check the disk. The sink restarts and reads all rows; tasks "
                       "of unfinished batches run again if their results are lost");
    outbox.Send(PeerId{Channel::kJournal}, JournalReadAll{});
    return true;
  }
  return false;
}

}  // namespace fanmill
