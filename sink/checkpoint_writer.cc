#include "sink/checkpoint_writer.h"

namespace fanmill {
namespace {

// What an entry takes beside its bytes, with its share of the batch's own entry.
constexpr uint64_t kEntryBytes = 8;

}  // namespace

pb::FoldCheckpoint& CheckpointWriter::Fold(uint32_t batch, uint64_t bytes) {
  if (bytes_ > 0 && bytes_ + bytes + kEntryBytes > piece_bytes_) Cut();
  bytes_ += bytes + kEntryBytes;
  const int folds = piece_.folds_size();
  if (folds > 0 && piece_.folds(folds - 1).batch() == batch)
    return *piece_.mutable_folds(folds - 1);
  pb::FoldCheckpoint& fold = *piece_.add_folds();
  fold.set_batch(batch);
  return fold;
}

void CheckpointWriter::AddDetails(uint32_t batch, std::string_view details) {
  while (!details.empty()) {
    const std::string_view part = details.substr(0, piece_bytes_ / 4 + 1);
    Fold(batch, part.size()).mutable_details()->append(part);
    details.remove_prefix(part.size());
  }
}

void CheckpointWriter::Cut() {
  full_.push_back(piece_.SerializeAsString());
  piece_.Clear();
  bytes_ = 0;
}

std::vector<std::string> CheckpointWriter::Take() {
  Cut();
  return std::exchange(full_, {});
}

}  // namespace fanmill
