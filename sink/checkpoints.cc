// The ledger's checkpoints: what it made of its rows, saved so that a restart need not read them;
// and when they are true no more. R106, R111
#include <algorithm>
#include <utility>

#include "sink/ledger.h"

namespace fanmill {
namespace {

// Damaged rows that a checkpoint remembers. One that it does not costs another reading of all.
constexpr int kDamagedKept = 10'000;

}  // namespace

// ---- Saving -------------------------------------------------------------------------------------

void Ledger::SaveWhenDue(Instant now, Outbox& outbox, uint64_t must_cover) {
  if (!pace_.IsDue() && must_cover <= saved_through_) return;
  saved_through_ = commit_.durable();
  Count("checkpoints");
  std::vector<std::string> pieces = Save(now);
  uint64_t bytes = 0;
  uint32_t number = 0;
  const auto count = static_cast<uint32_t>(pieces.size());
  for (std::string& piece : pieces) {
    bytes += piece.size();
    outbox.Send(PeerId{Channel::kJournal}, JournalCheckpoint{commit_.durable(), number++, count,
                                                             Frame::Own(std::move(piece))});
  }
  pace_.Made(bytes);
}

// Of all that rows told, and of nothing that waits to be durable: that comes again, or its row
// does.
std::vector<std::string> Ledger::Save(Instant now) const {
  pb::LedgerCheckpoint first;
  first.set_ventilator_epoch(ventilator_epoch_);
  deletions_.Save(first);
  for (const uint64_t row : damaged_) {
    if (first.damaged_size() < kDamagedKept) first.add_damaged(row);
  }
  CheckpointWriter writer(std::move(first), pace_.limits().piece_bytes);
  for (const auto& [number, batch] : batches_.all()) {
    if (batch.bytes == 0) continue;  // no row of it yet
    const pb::FoldHead head = batch.Head(now);
    *writer.Fold(number, head.ByteSizeLong()).mutable_head() = head;
    batch.fold.Save(writer);
  }
  return writer.Take();
}

// ---- Loading ------------------------------------------------------------------------------------

void Ledger::OnCheckpoint(Instant now, const JournalCheckpoint& piece) {
  if (phase_ != Phase::kRecovering) return Count("unexpected");
  pb::LedgerCheckpoint saved;
  const std::string_view bytes = piece.bytes.bytes;
  if (!saved.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) || !Load(now, saved)) {
    return RefuseCheckpoint(piece.through);
  }
  loaded_bytes_ += bytes.size();
  if (piece.piece + 1 < piece.pieces) return;
  Count("R106");
  commit_.Recovered(piece.through);
  pace_.Made(loaded_bytes_);
}

bool Ledger::Load(Instant now, const pb::LedgerCheckpoint& saved) {
  ventilator_epoch_ = std::max(ventilator_epoch_, saved.ventilator_epoch());
  deletions_.Load(saved);
  damaged_.insert(saved.damaged().begin(), saved.damaged().end());
  return std::ranges::all_of(saved.folds(), [&](const pb::FoldCheckpoint& fold) {
    return LoadFold(now, fold) != nullptr;
  });
}

// Null when it makes no sense.
Batch* Ledger::LoadFold(Instant now, const pb::FoldCheckpoint& saved) {
  Batch* batch = batches_.Make(saved.batch());
  if (batch == nullptr || !batch->fold.Load(now, saved)) return nullptr;
  new_details_bytes_ += saved.details().size();
  if (!saved.has_head()) return batch;
  batch->bytes = saved.head().bytes();
  batch->forgotten_row = saved.head().forgotten_row();
  batch->owner = saved.head().owner();
  batch->pruned_by = saved.head().pruned_by();
  batch->read = saved.head().read();
  batch->released_bytes = saved.head().released_bytes();
  batch->released_row = saved.head().released_row();
  if (saved.head().begun()) Begin(*batch);
  if (batch->forgotten()) return batch;
  batch->end_rows.Load(saved.head());
  touched_.insert(saved.batch());
  return batch;
}

// Its sum is right, so no disk did this.
void Ledger::RefuseCheckpoint(uint64_t through) {
  refused_checkpoint_ = done_ = true;
  notices_.push_back("this version cannot read the ledger's checkpoint at row " +
                     std::to_string(through) +
                     "; start the sink with the version of Fanmill that wrote it");
}

// R68: a row says that a batch was forgotten. What still came of its rows is not worth having, and
// the journal may not have heard of it.
void Ledger::LoadForgotten(const LedgerRow& row, Instant now, Outbox& outbox) {
  const pb::FoldCheckpoint& end = row.record->forgotten();
  batches_.Erase(end.batch());
  touched_.erase(end.batch());
  Batch* batch = LoadFold(now, end);
  if (batch != nullptr) batch->forgotten_row = row.sequence;
  deletions_.OnForgotten(end.batch());
  if (batch == nullptr) return Count("stray_batch");
  outbox.Send(PeerId{Channel::kJournal}, JournalForget{end.batch()});
}

// R111. Of a batch that has ended nobody has the tasks any more: who reads it is told what is lost.
bool Ledger::BeginsAgainFor(const JournalRows& rows, Outbox& outbox) {
  if (done_ || phase_ == Phase::kLeaving) return false;
  for (const JournalRow& row : rows.rows) {
    if (!row.bytes.bytes.empty() || !damaged_.insert(row.sequence).second) continue;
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
