// Batches: every batch that the sink has heard of, with what it has written about each and waits to
// see durable, so that nothing is written twice for want of an fsync.
#ifndef FANMILL_SINK_BATCHES_H_
#define FANMILL_SINK_BATCHES_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "lib/core/limits.h"
#include "lib/core/range_set.h"
#include "lib/core/stamp.h"
#include "sink/batch_fold.h"
#include "sink/end_rows.h"

namespace fanmill {

// A busy reader of results or of returned files asks again within this time.
inline constexpr Duration kReaderAsksWithin = Seconds(10);

struct Batch {
  explicit Batch(uint32_t number) : fold(number) {}

  // Returns the head of the fold, with the batch's own lasting fields.
  pb::FoldHead Head(Instant now) const;
  // Returns true if the ventilator has named it, with its stamp if there is one. R213
  bool IsNamed() const { return opening || fold.opened() || fold.closed(); }
  void TakeOwner(const std::string& name);  // The first name stands.
  // Marks the closed batch as read if no client will ever read it. R68
  void OnClosed(bool is_abandoned);
  bool HasReader(Instant now) const;
  // Returns true if a reader is busy with results that can go afterwards.
  bool IsBeingUsed(Instant now) const;

  BatchFold fold;          // of durable rows only
  EndRows end_rows;        // likewise
  bool begun = false;      // results of it came, so it was started
  uint64_t begun_at = 0;   // the newest heartbeat then
  bool recovered = false;  // known from before this start
  bool keep_open = false;  // a copy of a task may still run. R148
  std::string owner;       // empty: not known. R230
  // Ended, and its rows were dropped to make room: the row that says so. 0: they were not. R68
  uint64_t forgotten_row = 0;
  bool forgotten() const { return forgotten_row != 0; }
  std::string pruned_by;
  bool was_displaced = false;  // This process has deleted its results for space.
  uint64_t bytes = 0;          // of its durable rows, also the released ones
  bool read = false;           // Its owner has read its results to the end, or will never need to.
  bool may_have_output = false;  // A result may have an output, a value or files.
  bool has_only_reader = false;  // since the start of this process. R105
  uint64_t kept_snapshots = 0;   // also unfinished ones. R292
  // Its tasks have returned files, which the store counts. R180
  bool has_files = false;
  bool are_files_delivered = false;
  uint64_t file_bytes = 0;
  std::optional<Instant> files_read_at;  // by its owner or a worker
  // An upload of returned files waits until so many bytes are free. R188
  uint64_t upload_wants = 0;
  Instant upload_waits_until{};
  uint64_t refused_bytes = 0;  // of a row that would have used the space of other owners. R231
  // A reader has used the results in the rows below the first number, as it reported last at that
  // time. The sweep has searched the rows below the second number. R189
  uint64_t used_below = 0;
  std::optional<Instant> used_at;
  uint64_t swept_below = 1;
  uint64_t awaits_below = 0;    // as in that reader's request
  uint64_t received_below = 0;  // the row of its cursor
  uint64_t failures_swept_through = 0;
  uint64_t stalled_requests = 0;  // of the ventilator to a full sink, since the last result
  uint64_t released_bytes = 0;
  uint64_t RowBytes() const { return bytes - std::min(bytes, released_bytes); }
  uint64_t AllBytes() const { return RowBytes() + file_bytes; }
  bool IsRead() const {  // R68, R180
    return read && (!has_files || are_files_delivered) && !HasWantedSnapshots();
  }
  bool HasWantedSnapshots() const { return kept_snapshots > 0 && MayBeRetried(); }
  bool MayBeRetried() const { return fold.cancelled() || fold.failed().count() > 0; }
  // R105: of the record that stands for rows that were let go of; 0: there is none.
  uint64_t released_row = 0;
  uint64_t released_ranges = 0;  // of failed tasks in that record; 0 after a restart
  // Written, not durable yet.
  bool opening = false;
  bool sealing = false;
  bool closing = false;
  absl::btree_set<uint64_t> finalising;
  absl::btree_set<PartKey> arriving;  // parts of large outputs; as many as memory has room for
};

inline bool IsOfStore(uint32_t batch) { return batch == kPieceRows || batch == kStoreRecordRows; }

// The error for a client that asks for a batch that the sink does not know.
inline std::string NoSuchBatch(uint32_t number) {
  return number == 0
             ? "there is no batch 0: the numbers start at 1; to see all batches: fanmill list"
             : "the sink has no results of batch " + std::to_string(number) +
                   "; to see all batches: fanmill list";
}

std::string ReadErrorText(pb::ReadError kind, uint32_t batch, const std::string& pruned_by);

class Batches {
 public:
  // Null when it is not known.
  Batch* Find(uint32_t number) {
    const auto found = batches_.find(number);
    return found == batches_.end() ? nullptr : &found->second;
  }
  const Batch* Find(uint32_t number) const { return const_cast<Batches*>(this)->Find(number); }
  uint64_t StampOf(uint32_t number) const {
    const Batch* const batch = Find(number);
    return batch == nullptr ? 0 : batch->fold.stamp();
  }
  // Returns true if a batch with another stamp has the number. R213
  bool IsTaken(uint32_t number, uint64_t stamp) const {
    return StampsDiffer(stamp, StampOf(number));
  }
  // The batch, made when new. Returns null for a number that no batch can have.
  Batch* Make(uint32_t number) {
    if (Batch* found = Find(number)) return found;
    if (number == 0 || IsOfStore(number)) return nullptr;
    return &batches_.emplace(number, Batch(number)).first->second;
  }
  void Erase(uint32_t number) { batches_.erase(number); }
  const absl::btree_map<uint32_t, Batch>& all() const { return batches_; }
  absl::btree_map<uint32_t, Batch>& all() { return batches_; }

  // Takes the ventilator's list of the shared batches, unless a later list has arrived. R297
  void TakeShared(uint64_t ventilator_epoch, const pb::FactsRequest& request);
  bool KnowsShared() const { return shared_as_of_.first != 0; }
  bool IsShared(uint32_t number) const { return shared_.Contains(number); }

 private:
  RangeSet shared_;
  std::pair<uint64_t, uint64_t> shared_as_of_;  // the epoch and the sequence of that request
  absl::btree_map<uint32_t, Batch> batches_;
};

}  // namespace fanmill

#endif  // FANMILL_SINK_BATCHES_H_
