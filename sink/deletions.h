// Deletions: deletes files and results in the order of R187, and writes the rows that record it. It
// knows the order in which the batches have ended. R68, R105, R109, R189
#ifndef FANMILL_SINK_DELETIONS_H_
#define FANMILL_SINK_DELETIONS_H_

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "lib/core/member.h"
#include "sink/begun_batches.h"
#include "sink/options.h"
#include "sink/store.h"
#include "sink/sweep.h"

namespace fanmill {

class Deletions {
 public:
  using Scene = LedgerScene;

  // All arguments outlive it.
  Deletions(const LedgerOptions& options, Member& member, Batches& batches, Commit& commit,
            Reads& reads, Store& store, SinkRoom& room, std::vector<std::string>& notices)
      : options_(options),
        member_(member),
        batches_(batches),
        commit_(commit),
        reads_(reads),
        store_(store),
        room_(room),
        notices_(notices) {}

  void Save(pb::LedgerCheckpoint& saved) const;
  void Load(const pb::LedgerCheckpoint& saved);
  // Deletes no results until the readers have had time to return.
  void OnRestart(Instant now) { readers_return_by_ = now + options_.reads.check_every; }
  void OnEnded(uint32_t number) { ended_.push_back(number); }
  // Recovery has found the record of a deleted batch.
  void OnForgotten(uint32_t number) { forgotten_.push_back(number); }
  // Recovery has found the list of known batches. The checkpoint may still have others.
  void OnKnown(uint64_t row, const pb::Ranges& known, Outbox& outbox);
  // Removes the batch from the memory, but not from the journal.
  void Erase(uint32_t number);
  // Recovery has found the record of deleted rows, which has counted the earlier discards. The
  // crash may have come before the deletion, so DeleteDiscarded repeats that.
  void OnReleased(const pb::ReleasedFact& released);
  const std::deque<uint32_t>& ended() const { return ended_; }
  // Names the newest deleted batches. The controller remembers the older ones.
  void Report(pb::Heartbeat& heartbeat) const;

  // Deletes until `wanted` bytes are free, the least valuable first. A sweep ends later.
  void MakeRoom(uint64_t wanted, const Scene& scene);
  // Stops when `is_enough` returns true for the bytes that it has freed.
  void Evict(HeldPieces::Need need, const Scene& scene,
             absl::FunctionRef<bool(uint64_t)> is_enough);
  bool is_sweeping() const { return sweep_.is_running(); }
  // Returns the rows that the sweep has found for DeleteRows.
  SpentRows OnSwept(const JournalRows& rows, const Scene& scene) {
    return sweep_.OnRows(rows, scene.now, scene.outbox);
  }
  void DeleteRows(SpentRows spent, const Scene& scene);
  // Deletes the rows that their only reader has released, many at a time unless `is_urgent`.
  void DeleteReleased(bool is_urgent, const Scene& scene);
  // Forgets an unclaimed output. Its rows stay until DeleteDiscarded.
  void DiscardParts(Batch& batch, uint64_t task, uint64_t chunk, uint32_t stream);
  void DeleteDiscarded(const Scene& scene);

  // Returns true if the ledger can take another batch. It erases old ones for that.
  bool MakePlace(const BegunBatches& begun, const Scene& scene);
  // Erases old batches after a lack of room, because their ends alone could fill a small --disk.
  void FitEndsToDisk(const BegunBatches& begun, const Scene& scene);
  void KeepNewest(const Scene& scene);
  void OnPrune(PeerId from, const Wire& wire, const Scene& scene);
  void ListStored(PeerId from, const pb::ReadRequest& request, Outbox& outbox) const;

 private:
  void EraseOldest(uint64_t count, const BegunBatches& begun, const Scene& scene);
  bool DropEnded(uint64_t wanted, bool only_successes, const Scene& scene);
  absl::btree_set<uint32_t> BeingRead(const Scene& scene);
  void Release(SpentRows spent, bool is_for_space, const Scene& scene);
  void Drop(uint32_t number, const std::string& why, const Scene& scene);
  void Forget(uint32_t number, const Scene& scene);
  void WriteEnd(Batch& batch, const Scene& scene);

  const LedgerOptions& options_;
  Member& member_;
  Batches& batches_;
  Commit& commit_;
  Reads& reads_;
  Store& store_;
  SinkRoom& room_;
  std::vector<std::string>& notices_;
  OutputSweep sweep_{batches_, reads_};
  std::vector<SpentRows> discarded_;
  Instant readers_return_by_{};
  uint64_t known_row_ = 0;
  bool has_lacked_room_ = false;
  std::deque<uint32_t> ended_;      // batches that may be forgotten, oldest end first
  std::deque<uint32_t> forgotten_;  // Only their ends are known; oldest first.
};

}  // namespace fanmill

#endif  // FANMILL_SINK_DELETIONS_H_
