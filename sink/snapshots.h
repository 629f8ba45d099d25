// Snapshots: decides which snapshots of attempts the store keeps. A snapshot consists of holds, and
// counts only when its last hold has completed it. R292, R293
#ifndef FANMILL_SINK_SNAPSHOTS_H_
#define FANMILL_SINK_SNAPSHOTS_H_

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "sink/held_pieces.h"

namespace fanmill {

class Snapshots {
 public:
  Snapshots(Batches& batches, HeldPieces& held) : batches_(batches), held_(held) {}

  // Each `hold` has a snapshot.
  bool IsOutdated(uint32_t batch, const pb::Hold& hold) const;
  // Returns true for a stopped attempt if the ledger has its result, or a success of its task.
  bool IsNeedless(uint32_t batch, const pb::Hold& hold) const;
  // Returns true if the store has all other holds of the snapshot, and their pieces.
  bool CanComplete(uint32_t batch, const pb::Hold& hold) const;
  // REQUIRES: HeldPieces has the hold in this row.
  void Add(uint64_t row, uint32_t batch, const pb::Hold& hold, Instant now, Outbox& outbox);
  // Protects the task's unfinished snapshots from Evict.
  void OnPut(uint32_t batch, uint64_t task, Instant now);
  bool IsUploading(uint32_t batch, uint64_t task) const;

  void Answer(uint32_t batch, const pb::SnapshotRequest& request, Instant now,
              pb::StoreReply& reply);
  void OnGet(Instant now) { fetched_at_ = now; }

  // kCache takes the checkpoints that no attempt will get, and kUnfinished the silent uploads.
  void Evict(HeldPieces::Need need, Instant now, absl::FunctionRef<bool()> is_enough,
             Outbox& outbox);
  // Deletes the checkpoints of the successes in each batch that has ended.
  void TidyClosed(Outbox& outbox);
  void DropBatch(uint32_t batch, Outbox& outbox);

 private:
  struct Key {
    friend auto operator<=>(const Key&, const Key&) = default;

    uint32_t batch;
    uint64_t task = 0;
    int kind = 0;
    uint64_t chunk = 0;
    uint64_t sequence = 0;
  };
  struct Set {
    std::string lineage;
    std::vector<uint64_t> rows;  // of its holds
    uint64_t completing_row = 0;
    Instant active_at{};
  };
  struct Lineage {
    std::vector<Key> whole;      // The last one is the newest.
    std::optional<Key> fetched;  // A reader may still be busy with this one.
  };

  static Key KeyOf(uint32_t batch, const pb::Hold& hold);
  // Returns the keys of a task's snapshots of one kind, the oldest first.
  std::vector<Key> KeysLike(const Key& key) const;
  void CompleteCheckpoint(const Key& key, const std::string& name, Instant now, Outbox& outbox);
  void CompleteOther(const Key& key, const pb::Snapshot& snapshot, Outbox& outbox);
  bool IsSpent(const Key& key, const Set& set) const;
  void List(const Key& key, bool fetches, pb::StoreReply& reply);
  void Drop(Key key, Outbox& outbox);

  Batches& batches_;
  HeldPieces& held_;
  std::map<Key, Set> sets_;
  std::map<std::string, Lineage> lineages_;
  std::set<uint32_t> untidy_;  // These batches have got a checkpoint since their last TidyClosed.
  Instant fetched_at_{};
};

}  // namespace fanmill

#endif  // FANMILL_SINK_SNAPSHOTS_H_
