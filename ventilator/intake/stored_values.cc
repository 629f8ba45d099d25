#include "ventilator/intake/stored_values.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "lib/core/size_text.h"

namespace fanmill::ventilator {
namespace {

constexpr uint64_t kAmpleRoomBytes = uint64_t{1} << 30;
constexpr uint64_t kHarmlessValueBytes = 1 << 20;  // deleting them would not help a full disk

}  // namespace

void StoredValues::OnRow(uint32_t batch, uint64_t row, uint64_t bytes) {
  if (IsSettled(batch)) {  // by the checkpoint, which could not cover this row
    unsaved_bytes_ += bytes + kJournalRowBytes;
  } else if (batch != 0) {
    Rows& rows = unsettled_.try_emplace(batch, Rows{row, 0}).first->second;
    rows.bytes += bytes + kJournalRowBytes;
    const Batch* known = mill_.Find(batch);
    if (known != nullptr && (known->blocks.drops() || known->spec.has_job()))
      rows.bytes_of[row] = bytes + kJournalRowBytes;
  }
}

void StoredValues::Settle(uint32_t batch) {
  const auto rows = unsettled_.extract(batch);
  if (rows.empty()) return;
  AddSettled(batch, rows.mapped().bytes);
  owners_[batch] = OwnerOf(batch).value_or("");
  unsaved_bytes_ += rows.mapped().bytes;
}

void StoredValues::AddSettled(uint32_t batch, uint64_t bytes) {
  settled_[batch] = bytes;
  settled_ranges_.Add(batch);
  settled_bytes_ += bytes;
}

void StoredValues::Delete(uint32_t batch, Outbox& outbox) {
  const auto settled = settled_.extract(batch);
  const uint64_t bytes = settled.empty() ? 0 : settled.mapped();
  settled_ranges_.Remove(batch);
  owners_.erase(batch);
  mill_.SetShared(batch, false);
  settled_bytes_ -= bytes;
  unsettled_.erase(batch);
  outbox.Send(PeerId{Channel::kJournal}, JournalForget{batch, {}, bytes});
}

void StoredValues::OnResultsDeleted(const pb::Ranges& batches, const EarlierBatches& earlier,
                                    Outbox& outbox) {
  RangeSet deleted;
  RangeSet::Unpack(batches, UINT64_MAX, &deleted);
  for (const auto& [begin, end] : deleted.ranges()) {
    auto at = settled_.lower_bound(static_cast<uint32_t>(begin));
    while (at != settled_.end() && at->first < end) {
      const uint32_t batch = (at++)->first;
      if (earlier.IsFollowed(batch)) continue;
      mill_.Count("R135");
      Delete(batch, outbox);
    }
  }
}

void StoredValues::DeleteSpent(uint64_t bytes_min, Outbox& outbox) {
  for (const auto& [id, batch] : mill_.active) {
    if (!batch->blocks.drops() || batch->blocks.spent_bytes() < bytes_min) continue;
    std::vector<uint64_t> rows = batch->blocks.DropSpent();
    if (rows.empty()) continue;
    mill_.Count("R203", rows.size());
    DeleteRows(*batch, std::move(rows), outbox);
  }
}

void StoredValues::DeleteRows(const Batch& batch, std::vector<uint64_t> rows, Outbox& outbox) {
  Rows& stored = unsettled_.at(batch.id);
  for (const uint64_t row : rows) {
    if (const auto bytes = stored.bytes_of.extract(row)) stored.bytes -= bytes.mapped();
  }
  outbox.Send(PeerId{Channel::kJournal}, JournalForget{batch.id, std::move(rows)});
}

void StoredValues::Tick(Instant now, Outbox& outbox) {
  if (now >= drop_at_) {
    drop_at_ = now + mill_.options.values_every;
    DeleteSpent(0, outbox);
  }
  if (settled_.empty()) check_at_ = now + mill_.options.values_every;
  if (now < check_at_) return;
  check_at_ = now + mill_.options.values_every;
  MakeRoom(outbox);  // not at each report of room: it may be older than the last deletion
  pb::Envelope envelope = mill_.NewEnvelope();
  *envelope.mutable_facts_request()->mutable_ended() = settled_ranges_.Pack();
  outbox.Send(PeerId{Channel::kFacts}, std::move(envelope));
}

void StoredValues::MakeRoom(Outbox& outbox) {
  uint64_t room = mill_.journal_room;
  const auto is_short = [&] {
    return room < std::min(settled_bytes_, kAmpleRoomBytes) && settled_bytes_ > kHarmlessValueBytes;
  };
  if (!is_short()) return;
  using Entry = std::pair<uint32_t, uint64_t>;
  std::vector<Entry> largest_first(settled_.begin(), settled_.end());
  std::ranges::stable_sort(largest_first, std::greater(), &Entry::second);
  for (const auto& [batch, bytes] : largest_first) {
    if (!is_short()) return;
    // Without the row of its UNSHARE, a restart would share the batch again. R297
    if (saved_as_shared_.Contains(batch) && !mill_.shared.Contains(batch)) continue;
    mill_.notices.push_back("the ventilator needs disk space; deleting the input values of batch " +
                            std::to_string(batch) + " (" + SizeText(bytes) + "), which has ended");
    Delete(batch, outbox);
    room += bytes;
  }
}

uint64_t StoredValues::SaveIfDue(uint64_t durable, pb::ManifestCheckpoint& checkpoint) {
  if (unsaved_bytes_ < mill_.options.checkpoint_bytes) return 0;
  uint64_t through = durable;
  for (const auto& [batch, rows] : unsettled_) {
    if (mill_.Find(batch) != nullptr) through = std::min(through, rows.first - 1);
  }
  if (through <= saved_through_) return 0;
  for (const auto& [batch, bytes] : settled_) {
    pb::SettledBatch& saved = *checkpoint.add_batches();
    saved.set_batch(batch);
    saved.set_bytes(bytes);
    saved.set_is_shared(mill_.shared.Contains(batch));
    saved.set_owner(owners_.at(batch));
  }
  saved_as_shared_ = mill_.shared;
  // Rows behind the first one of a live batch stay unsaved. Their bytes are not known.
  unsaved_bytes_ = through == durable ? 0 : unsaved_bytes_ / 2;
  return saved_through_ = through;
}

void StoredValues::Load(uint64_t through, const pb::ManifestCheckpoint& checkpoint) {
  saved_through_ = through;
  for (const pb::SettledBatch& saved : checkpoint.batches()) {
    AddSettled(saved.batch(), saved.bytes());
    owners_[saved.batch()] = saved.owner();
    mill_.SetShared(saved.batch(), saved.is_shared());
  }
  saved_as_shared_ = mill_.shared;
}

std::optional<std::string> StoredValues::OwnerOf(uint32_t batch) const {
  if (const Batch* known = mill_.Find(batch)) return known->spec.owner();
  const auto settled = owners_.find(batch);
  return settled == owners_.end() ? std::nullopt : std::optional(settled->second);
}

}  // namespace fanmill::ventilator
