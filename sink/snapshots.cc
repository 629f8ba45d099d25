#include "sink/snapshots.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "lib/core/range_set.h"
#include "lib/core/task_set.h"

namespace fanmill {
namespace {

// An upload sends a request within this time, unless its worker has died.
constexpr Duration kSnapshotSilenceMax = Seconds(30);

// A retry takes over a checkpoint with its chunk and its sequence, so the batch decides last.
auto AgeOrderOf(const auto& key) { return std::tuple(key.chunk, key.sequence, key.batch); }

}  // namespace

Snapshots::Key Snapshots::KeyOf(uint32_t batch, const pb::Hold& hold) {
  const pb::Snapshot& snapshot = hold.snapshot();
  return {batch, hold.task(), snapshot.kind(), snapshot.chunk(), snapshot.sequence()};
}

bool Snapshots::IsOutdated(uint32_t batch, const pb::Hold& hold) const {
  const Key key = KeyOf(batch, hold);
  if (key.kind == pb::Snapshot::CHECKPOINT) {
    const auto lineage = lineages_.find(hold.snapshot().lineage());
    return lineage != lineages_.end() && AgeOrderOf(key) < AgeOrderOf(lineage->second.whole.back());
  }
  return std::ranges::any_of(KeysLike(key), [&](const Key& other) {
    return other.chunk == key.chunk && other > key && sets_.at(other).completing_row != 0;
  });
}

bool Snapshots::IsNeedless(uint32_t batch, const pb::Hold& hold) const {
  const Batch* const known = batches_.Find(batch);
  if (known == nullptr || !hold.snapshot().is_stopped()) return false;
  pb::AttemptFailure failure;
  failure.set_task(hold.task());
  failure.set_epoch(ChunkEpoch(hold.snapshot().chunk()));
  failure.set_attempt(hold.snapshot().attempt());
  return known->fold.ok().Test(hold.task()) || known->fold.PlaceOf(failure).has_value();
}

bool Snapshots::CanComplete(uint32_t batch, const pb::Hold& hold) const {
  uint64_t pieces = 0;
  if (const auto set = sets_.find(KeyOf(batch, hold)); set != sets_.end()) {
    for (const uint64_t row : set->second.rows) pieces += held_.StoredPiecesOf(row);
  }
  return pieces == hold.snapshot().pieces();
}

void Snapshots::Add(uint64_t row, uint32_t batch, const pb::Hold& hold, Instant now,
                    Outbox& outbox) {
  const Key key = KeyOf(batch, hold);
  const bool is_outdated = IsOutdated(batch, hold);  // A crash may have cut its deletion short.
  Set& set = sets_[key];
  if (set.rows.empty()) ++batches_.Find(batch)->kept_snapshots;
  if (set.completing_row == 0) set.lineage = hold.snapshot().lineage();
  set.rows.push_back(row);
  set.active_at = now;
  if (is_outdated && set.completing_row == 0) return Drop(key, outbox);
  for (const Key& other : KeysLike(key)) {
    const bool is_overtaken =
        other.chunk == key.chunk || (hold.completes() && key.kind == pb::Snapshot::CHECKPOINT);
    if (other < key && is_overtaken && sets_.at(other).completing_row == 0) Drop(other, outbox);
  }
  if (!hold.completes() || set.completing_row != 0) return;
  set.completing_row = row;
  if (key.kind != pb::Snapshot::OUTPUT) untidy_.insert(batch);
  key.kind == pb::Snapshot::CHECKPOINT
      ? CompleteCheckpoint(key, hold.snapshot().lineage(), now, outbox)
      : CompleteOther(key, hold.snapshot(), outbox);
}

void Snapshots::CompleteCheckpoint(const Key& key, const std::string& name, Instant now,
                                   Outbox& outbox) {
  Lineage& lineage = lineages_[name];
  const std::vector<Key> older = lineage.whole;
  lineage.whole.push_back(key);
  // Otherwise, a download that takes longer than the task's interval would never end.
  const bool is_read = now < fetched_at_ + kReaderAsksWithin;
  for (const Key& other : older) {
    if (!is_read || other != lineage.fetched) Drop(other, outbox);
  }
  for (const Key& trouble : KeysLike({key.batch, key.task, pb::Snapshot::TROUBLE})) {
    Drop(trouble, outbox);
  }
}

void Snapshots::CompleteOther(const Key& key, const pb::Snapshot& snapshot, Outbox& outbox) {
  const bool is_empty = snapshot.out().parts().empty() && snapshot.err().parts().empty() &&
                        !snapshot.has_files() && snapshot.trouble().empty();
  for (const Key& other : KeysLike(key)) {
    if (other.chunk == key.chunk && (other < key || is_empty)) Drop(other, outbox);
  }
  std::vector<Key> whole = KeysLike(key);
  std::erase_if(whole, [this](const Key& each) { return sets_.at(each).completing_row == 0; });
  const size_t most = key.kind == pb::Snapshot::OUTPUT ? kSavedOutputsPerTaskMax : 1;
  for (size_t i = 0; i + most < whole.size(); ++i) Drop(whole[i], outbox);
}

void Snapshots::OnPut(uint32_t batch, uint64_t task, Instant now) {
  std::for_each(sets_.lower_bound({batch, task}), sets_.lower_bound({batch, task + 1}),
                [now](auto& entry) { entry.second.active_at = now; });
}

bool Snapshots::IsUploading(uint32_t batch, uint64_t task) const {
  return std::any_of(sets_.lower_bound({batch, task}), sets_.lower_bound({batch, task + 1}),
                     [](const auto& entry) { return entry.second.completing_row == 0; });
}

void Snapshots::Answer(uint32_t batch, const pb::SnapshotRequest& request, Instant now,
                       pb::StoreReply& reply) {
  if (request.fetches()) OnGet(now);
  if (!request.lineage().empty()) {
    const auto lineage = lineages_.find(request.lineage());
    if (lineage != lineages_.end()) List(lineage->second.whole.back(), request.fetches(), reply);
    return;
  }
  RangeSet tasks;
  if (!request.has_tasks() || !RangeSet::Unpack(request.tasks(), UINT64_MAX, &tasks))
    tasks.Add(0, kTasksPerBatchMax);
  for (const auto& [first, end] : tasks.ranges()) {
    for (auto set = sets_.lower_bound({batch, first}); set != sets_.lower_bound({batch, end});
         ++set) {
      const uint64_t task = set->first.task;
      if (reply.snapshots_size() >= kSnapshotsPerReplyMax &&
          task != reply.snapshots().rbegin()->task()) {
        return reply.set_next_task(task);
      }
      List(set->first, request.fetches(), reply);
    }
  }
}

void Snapshots::List(const Key& key, bool fetches, pb::StoreReply& reply) {
  const Set& set = sets_.at(key);
  if (set.completing_row == 0 || IsSpent(key, set)) return;
  pb::Snapshot& listed = *reply.add_snapshots() = held_.HoldIn(set.completing_row).snapshot();
  listed.set_task(key.task);
  if (fetches && key.kind == pb::Snapshot::CHECKPOINT) lineages_.at(set.lineage).fetched = key;
}

// REQUIRES: the snapshot is whole.
bool Snapshots::IsSpent(const Key& key, const Set& set) const {
  if (key.kind == pb::Snapshot::OUTPUT) return false;
  const Batch* const batch = batches_.Find(key.batch);
  if (batch != nullptr && batch->fold.ok().Test(key.task)) return true;
  if (key.kind != pb::Snapshot::CHECKPOINT) return false;
  const auto lineage = lineages_.find(set.lineage);
  return lineage == lineages_.end() || lineage->second.whole.back() != key;
}

void Snapshots::Evict(HeldPieces::Need need, Instant now, absl::FunctionRef<bool()> is_enough,
                      Outbox& outbox) {
  if (need != HeldPieces::Need::kCache && need != HeldPieces::Need::kUnfinished) return;
  for (auto next = sets_.begin(); next != sets_.end() && !is_enough();) {
    const auto& [key, set] = *next++;
    const bool may_go = need == HeldPieces::Need::kCache
                            ? set.completing_row != 0 && IsSpent(key, set)
                            : set.completing_row == 0 && now >= set.active_at + kSnapshotSilenceMax;
    if (may_go) Drop(key, outbox);
  }
}

void Snapshots::TidyClosed(Outbox& outbox) {
  std::erase_if(untidy_, [&](uint32_t number) {
    const Batch* const batch = batches_.Find(number);
    if (batch == nullptr || !batch->fold.closed()) return batch == nullptr;
    for (auto next = sets_.lower_bound({number}); next != sets_.lower_bound({number + 1});) {
      const Key& key = next++->first;
      if (key.kind != pb::Snapshot::OUTPUT && batch->fold.ok().Test(key.task)) Drop(key, outbox);
    }
    return true;
  });
}

void Snapshots::DropBatch(uint32_t batch, Outbox& outbox) {
  for (auto next = sets_.lower_bound({batch}); next != sets_.lower_bound({batch + 1});) {
    Drop(next++->first, outbox);
  }
}

std::vector<Snapshots::Key> Snapshots::KeysLike(const Key& key) const {
  std::vector<Key> keys;
  std::for_each(sets_.lower_bound({key.batch, key.task, key.kind}),
                sets_.lower_bound({key.batch, key.task, key.kind + 1}),
                [&keys](const auto& entry) { keys.push_back(entry.first); });
  return keys;
}

void Snapshots::Drop(Key key, Outbox& outbox) {
  const Set set = std::move(sets_.extract(key).mapped());
  if (Batch* const batch = batches_.Find(key.batch)) --batch->kept_snapshots;
  held_.DropHolds(set.rows, outbox);
  const auto lineage = lineages_.find(set.lineage);
  if (lineage == lineages_.end()) return;
  // An older set never counts again, because its task may have succeeded since.
  if (lineage->second.whole.back() == key) {
    lineages_.erase(lineage);
  } else {
    std::erase(lineage->second.whole, key);
  }
}

}  // namespace fanmill
