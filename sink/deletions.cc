#include "sink/deletions.h"

#include <algorithm>
#include <utility>

#include "lib/core/names.h"
#include "lib/core/range_set.h"

namespace fanmill {
namespace {

using Need = HeldPieces::Need;

// A sweep frees so many reserves more than it must, because a full sink delays tasks.
constexpr uint64_t kSweptReserves = 4;
constexpr uint64_t kRangesPerReleasedRow = 8;
// The controller keeps as many reports of ended batches.
constexpr size_t kDroppedReportedMax = 1000;
// The end of a small batch takes about a tenth of this, in its row and in each checkpoint.
constexpr uint64_t kDiskBytesPerEnd = 4096;

// Returns how many batches have to go. Many go at once, because a row then lists all others.
uint64_t ExcessOf(uint64_t count, uint64_t most) {
  return count > most ? count - most + most / 256 : 0;
}

// Stops at the batch, which is usually among the oldest.
void RemoveFrom(std::deque<uint32_t>& order, uint32_t number) {
  if (const auto at = std::ranges::find(order, number); at != order.end()) order.erase(at);
}

void ForgetRecord(uint64_t row, Outbox& outbox) {
  if (row != 0) outbox.Send(PeerId{Channel::kJournal}, JournalForget{0, {row}});
}

}  // namespace

void Deletions::Save(pb::LedgerCheckpoint& saved) const {
  saved.mutable_ended()->Add(ended_.begin(), ended_.end());
  saved.mutable_forgotten()->Add(forgotten_.begin(), forgotten_.end());
  saved.set_known_row(known_row_);
}

void Deletions::Load(const pb::LedgerCheckpoint& saved) {
  ended_.insert(ended_.end(), saved.ended().begin(), saved.ended().end());
  forgotten_.insert(forgotten_.end(), saved.forgotten().begin(), saved.forgotten().end());
  known_row_ = std::max(known_row_, saved.known_row());
}

void Deletions::OnKnown(uint64_t row, const pb::Ranges& known, Outbox& outbox) {
  RangeSet kept;
  // A later list has replaced this one if the checkpoint names it.
  if (row < known_row_ || !RangeSet::Unpack(known, UINT32_MAX, &kept)) return;
  if (row > known_row_) ForgetRecord(std::exchange(known_row_, row), outbox);
  const auto is_erased = [&kept](uint32_t number) { return !kept.Contains(number); };
  std::erase_if(ended_, is_erased);
  std::erase_if(forgotten_, is_erased);
  absl::erase_if(batches_.all(), [&](const auto& entry) { return is_erased(entry.first); });
}

void Deletions::Erase(uint32_t number) {
  const Batch* const batch = batches_.Find(number);
  if (batch == nullptr) return;
  if (batch->fold.closed()) RemoveFrom(batch->forgotten() ? forgotten_ : ended_, number);
  batches_.Erase(number);
}

void Deletions::OnReleased(const pb::ReleasedFact& released) {
  for (SpentRows& spent : discarded_) {
    if (spent.batch == released.batch()) spent.bytes = 0;
  }
  if (released.rows().empty()) return;
  discarded_.push_back({released.batch(), {released.rows().begin(), released.rows().end()}});
}

void Deletions::Report(pb::Heartbeat& heartbeat) const {
  RangeSet dropped;
  const auto count = static_cast<int64_t>(std::min(forgotten_.size(), kDroppedReportedMax));
  std::for_each(forgotten_.end() - count, forgotten_.end(),
                [&dropped](uint32_t number) { dropped.Add(number); });
  if (!dropped.empty()) *heartbeat.mutable_dropped() = dropped.Pack();
}

void Deletions::MakeRoom(uint64_t wanted, const Scene& scene) {
  if (room_.Lack(wanted) == 0) return;
  has_lacked_room_ = true;
  const auto evict = [&](Need need) {
    Evict(need, scene, [&](uint64_t freed) { return freed >= room_.Lack(wanted); });
    return room_.Lack(wanted) == 0;
  };
  if (evict(Need::kCache) || DropEnded(wanted, true, scene) || evict(Need::kDelivered) ||
      sweep_.is_running()) {
    return;
  }
  bool reader_frees_enough = false;
  for (const auto& [number, batch] : batches_.all()) {
    if (batch.forgotten()) continue;
    const bool is_used = batch.IsBeingUsed(scene.now);
    if (is_used && batch.AllBytes() >= std::max(room_.Lack(wanted), room_.ReserveBytes())) {
      reader_frees_enough = true;
    }
    const bool is_worth_it =
        batch.RowBytes() >= std::max(room_.ReserveBytes(), is_used ? batch.file_bytes : 0);
    if (!is_worth_it || batch.swept_below >= batch.used_below || scene.now < readers_return_by_)
      continue;
    const uint64_t bytes = room_.Lack(wanted) + kSweptReserves * room_.ReserveBytes();
    if (sweep_.Begin(batch, bytes, scene.outbox)) return;
  }
  if (reader_frees_enough || evict(Need::kUnfinished) || evict(Need::kRetry) ||
      DropEnded(wanted, false, scene)) {
    return;
  }
  // These outputs may be unread, but the reader of their batch cannot free them. R295
  for (const auto& [number, batch] : batches_.all()) {
    const bool is_worth_it = !batch.fold.closed() && batch.RowBytes() >= room_.ReserveBytes();
    if (is_worth_it && scene.now >= readers_return_by_ &&
        sweep_.BeginWithFailures(batch, room_.ReserveBytes(), scene))
      return;
  }
}

void Deletions::Evict(Need need, const Scene& scene, absl::FunctionRef<bool(uint64_t)> is_enough) {
  const uint64_t before = store_.held().bytes();
  store_.Evict(need, is_enough, scene);
  room_.OnPiecesChanged(before);
}

// Returns true if `wanted` bytes are free now. R68
bool Deletions::DropEnded(uint64_t wanted, bool only_successes, const Scene& scene) {
  if (scene.now < readers_return_by_ || !store_.is_loaded()) return false;
  absl::btree_set<uint32_t> spared = BeingRead(scene);
  // The snapshots of a cancelled batch may still come. R292
  for (const pb::BatchState& listed : member_.state().batches()) {
    const Batch* const batch = batches_.Find(listed.batch());
    if (batch != nullptr && batch->fold.cancelled() && !IsEnd(listed.phase()))
      spared.insert(listed.batch());
  }
  std::vector<const Batch*> ended;
  for (const uint32_t number : ended_) {
    const Batch* batch = batches_.Find(number);
    const bool may_go = batch->IsRead() && !(only_successes && batch->MayBeRetried());
    if (may_go && !spared.contains(number)) ended.push_back(batch);
  }
  for (const uint32_t number : room_.ToDelete(wanted, std::move(ended))) {
    scene.Count("R68");
    batches_.Find(number)->was_displaced = true;
    Drop(number, "the sink needs space", scene);
  }
  return room_.Lack(wanted) == 0;
}

absl::btree_set<uint32_t> Deletions::BeingRead(const Scene& scene) {
  absl::btree_set<uint32_t> numbers = reads_.BeingRead(scene);
  for (const auto& [number, at] : store_.fetched_at()) {
    const Batch* const batch = batches_.Find(number);
    const bool is_wanted = batch != nullptr && batch->has_files && !batch->are_files_delivered;
    if (is_wanted && at > scene.now - kReaderAsksWithin) numbers.insert(number);
  }
  return numbers;
}

void Deletions::DeleteRows(SpentRows spent, const Scene& scene) {
  room_.OnRowsDeleted(spent.bytes);
  Release(std::move(spent), /*is_for_space=*/true, scene);
}

void Deletions::DeleteReleased(bool is_urgent, const Scene& scene) {  // R105
  const bool many_at_once = options_.journal_lasts && !is_urgent;
  // The record of a deletion lists all failed tasks, so a longer list has to serve more rows.
  const auto rows_min = [&](uint32_t number) -> uint64_t {
    const Batch* batch = batches_.Find(number);
    if (!many_at_once || batch == nullptr) return 1;
    return std::max(options_.release_rows, batch->released_ranges / kRangesPerReleasedRow);
  };
  for (SpentRows& spent : reads_.TakeSpent(rows_min)) {
    if (options_.has_store) room_.OnRowsDeleted(spent.bytes);
    Release(std::move(spent), /*is_for_space=*/false, scene);
  }
}

// Records the ends of the tasks for recovery, and then deletes the rows.
void Deletions::Release(SpentRows spent, bool is_for_space, const Scene& scene) {
  Batch* batch = batches_.Find(spent.batch);
  if (batch == nullptr || batch->forgotten()) return;
  batch->released_bytes += spent.bytes;
  if (options_.journal_lasts) {
    pb::LedgerRecord record;
    record.set_owner(batch->owner);
    pb::ReleasedFact& released = *record.mutable_released() = batch->fold.Released();
    released.set_bytes(batch->RowBytes() + commit_.WaitingBytes(spent.batch));
    batch->released_ranges = static_cast<uint64_t>(released.failed().step_size()) / 2;
    if (is_for_space) {
      released.mutable_rows()->Add(spent.rows.begin(), spent.rows.end());
      batch->fold.SaveSkipped([&](const pb::SkippedRow& row) { *released.add_skipped() = row; });
    }
    const uint64_t before = batch->released_row;
    batch->released_row = commit_.WriteRecord(0, std::move(record), scene.now, scene.outbox);
    ForgetRecord(before, scene.outbox);
    if (!is_for_space) batch->fold.ForgetRows(spent.rows);
  }
  scene.outbox.Send(PeerId{Channel::kJournal}, JournalForget{spent.batch, std::move(spent.rows)});
}

void Deletions::DiscardParts(Batch& batch, uint64_t task, uint64_t chunk, uint32_t stream) {
  auto [rows, bytes] = batch.fold.parts().Discard(task, chunk, stream);
  if (rows.empty()) return;
  // One record counts all discards of a batch.
  auto spent = std::ranges::find(discarded_, batch.fold.batch(), &SpentRows::batch);
  if (spent == discarded_.end()) spent = discarded_.insert(spent, {batch.fold.batch()});
  spent->rows.insert(spent->rows.end(), rows.begin(), rows.end());
  spent->bytes += bytes;
}

void Deletions::DeleteDiscarded(const Scene& scene) {
  for (SpentRows& spent : std::exchange(discarded_, {})) DeleteRows(std::move(spent), scene);
}

void Deletions::Drop(uint32_t number, const std::string& why, const Scene& scene) {
  notices_.push_back(why + "; deleting the results of batch " + std::to_string(number) +
                     ", which has ended (its report is kept)");
  Forget(number, scene);
}

void Deletions::Forget(uint32_t number, const Scene& scene) {
  RemoveFrom(ended_, number);
  Batch& batch = *batches_.Find(number);
  scene.Count("forgotten_batches");
  scene.Count("forgotten_bytes", batch.RowBytes());
  room_.OnRowsDeleted(batch.RowBytes());
  forgotten_.push_back(number);
  batch.fold.Shed();
  batch.end_rows = {};
  batch.arriving.clear();
  WriteEnd(batch, scene);
  scene.outbox.Send(PeerId{Channel::kJournal}, JournalForget{number, {}, batch.RowBytes()});
  // The files go last, so that a crash leaves no result without them.
  const uint64_t piece_bytes = store_.held().bytes();
  store_.DropBatch(number, scene.outbox);
  room_.OnPiecesChanged(piece_bytes);
  ForgetRecord(std::exchange(batch.released_row, 0), scene.outbox);
  member_.News(scene.now);  // `fanmill list` shows it
}

// Writes the row that stays of a batch without results. It replaces an earlier such row.
void Deletions::WriteEnd(Batch& batch, const Scene& scene) {
  const uint64_t before = std::exchange(batch.forgotten_row, commit_.written() + 1);
  pb::LedgerRecord record;
  pb::FoldCheckpoint& end = *record.mutable_forgotten();
  end.set_batch(batch.fold.batch());
  *end.mutable_head() = batch.Head(scene.now);
  end.set_details(batch.fold.details().Save());
  commit_.WriteRecord(0, std::move(record), scene.now, scene.outbox);
  ForgetRecord(before, scene.outbox);
}

bool Deletions::MakePlace(const BegunBatches& begun, const Scene& scene) {
  EraseOldest(ExcessOf(batches_.all().size() + 1, options_.batches_max), begun, scene);
  return batches_.all().size() < options_.batches_max;
}

void Deletions::FitEndsToDisk(const BegunBatches& begun, const Scene& scene) {
  if (!std::exchange(has_lacked_room_, false) || options_.disk_bytes == 0) return;
  const uint64_t most = std::max(kDroppedReportedMax, options_.disk_bytes / kDiskBytesPerEnd);
  EraseOldest(ExcessOf(ended_.size() + forgotten_.size(), most), begun, scene);
}

// Takes the batches without results first, and then those that were read. The controller must no
// longer list them.
void Deletions::EraseOldest(uint64_t count, const BegunBatches& begun, const Scene& scene) {
  std::vector<uint32_t> chosen;
  const auto choose = [&](const std::deque<uint32_t>& order,
                          const absl::btree_set<uint32_t>& spared) {
    for (auto at = order.begin(); at != order.end() && chosen.size() < count; ++at) {
      const Batch& batch = *batches_.Find(*at);
      if ((batch.forgotten() || batch.IsRead()) && !spared.contains(*at) && begun.IsGone(batch))
        chosen.push_back(*at);
    }
  };
  choose(forgotten_, {});
  if (chosen.size() < count && !ended_.empty() && scene.now >= readers_return_by_) {
    absl::btree_set<uint32_t> spared = BeingRead(scene);
    spared.insert(ended_.back());
    choose(ended_, spared);
  }
  if (chosen.empty()) return;
  std::vector<uint64_t> rows;
  if (known_row_ != 0) rows.push_back(known_row_);
  for (const uint32_t number : chosen) {
    if (!batches_.Find(number)->forgotten())
      Drop(number, "the ledger has reached its maximum number of batches", scene);
    scene.Count("ends_let_go");
    rows.push_back(batches_.Find(number)->forgotten_row);
    Erase(number);
  }
  RangeSet known;
  for (const auto& [number, batch] : batches_.all()) known.Add(number);
  pb::LedgerRecord record;
  record.set_ventilator_epoch(0);  // An older version ignores such a row.
  *record.mutable_known() = known.Pack();
  known_row_ = commit_.WriteRecord(0, std::move(record), scene.now, scene.outbox);
  std::ranges::sort(rows);
  scene.outbox.Send(PeerId{Channel::kJournal}, JournalForget{0, std::move(rows)});
}

void Deletions::KeepNewest(const Scene& scene) {
  if (ended_.size() <= options_.keep_batches || scene.now < readers_return_by_) return;
  const auto above = static_cast<int64_t>(ended_.size() - options_.keep_batches);
  const std::vector<uint32_t> old(ended_.begin(), ended_.begin() + above);
  const absl::btree_set<uint32_t> being_read = BeingRead(scene);
  for (const uint32_t number : old) {
    if (being_read.contains(number)) continue;
    scene.Count("R109");
    Drop(number, "fanmill-sink --keep is " + std::to_string(options_.keep_batches), scene);
  }
}

void Deletions::OnPrune(PeerId from, const Wire& wire, const Scene& scene) {
  const pb::PruneRequest& request = wire.envelope->prune_request();
  scene.Count("R109");
  pb::Envelope envelope = NewEnvelope(member_.identity());
  pb::PruneReply& reply = *envelope.mutable_prune_reply();
  reply.set_batch(request.batch());
  reply.set_request(request.request());
  const std::string name = "batch " + std::to_string(request.batch());
  Batch* const batch = batches_.Find(request.batch());
  if (batch == nullptr) {
    reply.set_no_such_batch(true);
    reply.set_error(NoSuchBatch(request.batch()));
  } else if (!Sender::Of(wire).MayChange(*batch) &&
             (!batch->owner.empty() || (batch->fold.closed() && !batch->forgotten()))) {
    scene.Count("R230");
    reply.set_error(WhyNotOwner(wire, request.batch(), batch->owner));
  } else if (!batch->fold.closed()) {
    reply.set_error(name + " has not ended, so its results are kept; to end it: fanmill cancel " +
                    std::to_string(request.batch()));
  } else if (!batch->forgotten()) {
    const uint64_t before = batch->RowBytes() + store_.held().bytes();
    batch->pruned_by = SenderOf(wire);
    notices_.push_back((batch->pruned_by.empty() ? "an older client" : batch->pruned_by) +
                       " prunes the results of " + name +
                       (batch->owner.empty() ? "" : " (owner: " + batch->owner + ")"));
    batch->fold.DropErrorLines();
    Forget(request.batch(), scene);
    reply.set_bytes(before - store_.held().bytes());
  } else if (Sender::Of(wire).MayChange(*batch) && batch->fold.DropErrorLines()) {
    WriteEnd(*batch, scene);
  }
  scene.outbox.Send(PeerId{Channel::kFacts, from.id}, std::move(envelope));
}

void Deletions::ListStored(PeerId from, const pb::ReadRequest& request,
                           Outbox& outbox) const {  // R233
  RangeSet stored;
  for (const uint32_t number : ended_) stored.Add(number);
  pb::Envelope envelope = NewEnvelope(member_.identity());
  pb::ReadReply& reply = *envelope.mutable_read_reply();
  reply.set_batch(request.batch());
  reply.set_request(request.request());
  *reply.mutable_stored() = stored.Pack();
  outbox.Send(from, std::move(envelope));
}

}  // namespace fanmill
