#include "sink/checkpoints.h"

#include <string_view>
#include <utility>

#include "sink/checkpoint_writer.h"

namespace fanmill {
namespace {

// Damaged rows that a checkpoint remembers. One that it does not costs another reading of all.
constexpr int kDamagedKept = 10'000;

}  // namespace

void Checkpoints::SaveWhenDue(const LedgerScene& scene, uint64_t must_cover) {
  if (!pace_.IsDue() && must_cover <= saved_through_) return;
  saved_through_ = scene.durable;
  scene.Count("checkpoints");
  std::vector<std::string> pieces = Save(scene);
  uint64_t bytes = 0;
  uint32_t number = 0;
  const auto count = static_cast<uint32_t>(pieces.size());
  for (std::string& piece : pieces) {
    bytes += piece.size();
    scene.outbox.Send(PeerId{Channel::kJournal}, JournalCheckpoint{scene.durable, number++, count,
                                                                   Frame::Own(std::move(piece))});
  }
  pace_.Made(bytes);
}

// A checkpoint has only the facts of durable rows. The others come again, or their rows do.
std::vector<std::string> Checkpoints::Save(const LedgerScene& scene) const {
  pb::LedgerCheckpoint first;
  first.set_ventilator_epoch(epoch_.newest());
  if (clock_.HasDate()) *first.mutable_saved() = clock_.MomentOf(scene.now);
  deletions_.Save(first);
  for (const uint64_t row : damaged_) {
    if (first.damaged_size() < kDamagedKept) first.add_damaged(row);
  }
  CheckpointWriter writer(std::move(first), pace_.limits().piece_bytes);
  for (const auto& [number, batch] : scene.batches.all()) {
    if (batch.bytes == 0) continue;  // no row of it yet
    pb::FoldHead head = batch.Head(scene.now);
    writer.Fold(number, head.ByteSizeLong()).mutable_head()->Swap(&head);
    batch.fold.Save(writer);
  }
  return writer.Take();
}

std::optional<pb::LedgerCheckpoint> Checkpoints::Load(const JournalCheckpoint& piece) {
  pb::LedgerCheckpoint saved;
  const std::string_view bytes = piece.bytes.bytes;
  if (!saved.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return std::nullopt;
  epoch_.OnStored(saved.ventilator_epoch());
  if (saved.has_saved()) saved_ = saved.saved();
  deletions_.Load(saved);
  damaged_.insert(saved.damaged().begin(), saved.damaged().end());
  loaded_bytes_ += bytes.size();
  if (piece.piece + 1 >= piece.pieces) pace_.Made(loaded_bytes_);
  return saved;
}

}  // namespace fanmill
