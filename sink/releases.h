// Releases: which rows of a batch its reader will never need again, when it is the only one and
// says so. A row is spent once the reader has had everything that stands in it: its own ends, and
// the outputs and failed attempts that later rows refer to. It is let go when the reader asks on
// from behind it, for until then the answer may be lost and the question come again.
//
// Kept to the end of the batch, for there are few of them: rows with a failed attempt of a task
// that ended well at a later one, and parts of outputs that nobody claimed. Beside these, the first
// `keeps` bytes of spent rows stay, so that the reader can read them once more.
#ifndef FANMILL_SINK_RELEASES_H_
#define FANMILL_SINK_RELEASES_H_

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "sink/batch_fold.h"
#include "sink/commit.h"

namespace fanmill {

// Released rows of so many bytes are deleted, however few they are. R105
inline constexpr uint64_t kSpentBytesMax = 4 << 20;

// Rows of a batch that can be deleted.
struct SpentRows {
  void Add(uint64_t row, uint64_t row_bytes) {
    rows.push_back(row);
    bytes += row_bytes;
  }

  uint32_t batch = 0;
  std::vector<uint64_t> rows = {};
  uint64_t bytes = 0;
};

class Releases {
 public:
  explicit Releases(uint64_t keeps) : keeps_(keeps) {}

  // The connection of the reader.
  void BelongTo(uint64_t connection) { connection_ = connection; }
  bool BelongsTo(uint64_t connection) const { return connection_ == connection; }

  // These two record what the current answer contains: all items of a row, or the part of an
  // output that `row` stores in `bytes` bytes.
  void Passed(const LedgerRow& row, const BatchFold& fold);
  void PartUsed(uint64_t row, uint64_t bytes);
  // The answer goes out, and ends before `cursor`.
  void Answered(uint64_t cursor) {
    answered_ = cursor;
    steps_answered_ = steps_.size();
  }

  // The reader asks from `cursor` on. From before the end of the answer: it did not get that one.
  void AskedFrom(uint64_t cursor);
  // It needs nothing of all that before it: adds the rows that can go now.
  void TakeSpent(SpentRows& spent);
  // The highest row that was let go.
  uint64_t gone() const { return gone_; }

 private:
  struct Step {
    enum {
      kAttemptFailed,  // the row has a failed attempt of the task, and waits for the task's verdict
      kTaskFailed,     // the row is that verdict
      kUsed,           // the row is spent unless it waits for a verdict
    } what;
    uint64_t row;
    uint64_t bytes;  // of the row
    uint64_t task = 0;
  };
  struct Owed {
    uint32_t verdicts = 0;  // that are still to come
    uint64_t bytes = 0;
  };
  bool Keeps(uint64_t bytes);
  void Take(const Step& step, SpentRows& spent);

  uint64_t keeps_;  // bytes of rows to come that stay though they are spent
  uint64_t connection_ = 0;
  std::vector<Step> steps_;    // of what was answered since rows were let go of last
  size_t steps_before_ = 0;    // the last answer
  size_t steps_answered_ = 0;  // The later ones belong to an answer that has not gone out.
  uint64_t answered_ = 0;
  absl::btree_set<std::pair<uint64_t, uint64_t>> attempts_;  // task and row; they await a verdict
  absl::btree_map<uint64_t, Owed> owed_;                     // by row that was passed
  uint64_t gone_ = 0;
};

}  // namespace fanmill

#endif  // FANMILL_SINK_RELEASES_H_
