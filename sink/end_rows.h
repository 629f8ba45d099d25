// EndRows: a coarse index of the ledger rows in which the tasks of a batch have ended or failed, so
// that a reader of a few tasks skips most rows. Tasks end roughly in order, so the index keeps only
// the lowest and the highest task for each span of rows. It may name rows without a wanted end.
// R161
#ifndef FANMILL_SINK_END_ROWS_H_
#define FANMILL_SINK_END_ROWS_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "lib/core/range_set.h"
#include "proto/records.pb.h"

namespace fanmill {

namespace pb = ::fanmill::v1;

// A span covers this many bytes of rows, or that share of the batch so far if it is larger. A batch
// of 1 TiB therefore has about 8,000 spans.
inline constexpr uint64_t kEndSpanBytesMin = 1 << 20;
inline constexpr uint64_t kEndSpanShare = 1024;

class EndRows {
 public:
  // Records that tasks between `first_task` and `last_task` have ended in the row. `batch_bytes` is
  // the size of the batch's rows so far. REQUIRES: rows come in ascending order.
  void Add(uint64_t row, uint64_t batch_bytes, uint64_t first_task, uint64_t last_task);
  // Returns the first row at or after `from` that may contain the end of one of the tasks.
  std::optional<uint64_t> NextRow(uint64_t from, const RangeSet& tasks) const;
  uint64_t last_row() const { return spans_.empty() ? 0 : spans_.back().last_row; }
  // Returns the size that the batch had before the row, or less.
  uint64_t BytesBefore(uint64_t row) const;

  void Save(pb::FoldHead& head) const;
  void Load(const pb::FoldHead& head);

 private:
  struct Span {
    uint64_t first_row;
    uint64_t last_row;
    uint64_t first_task;
    uint64_t last_task;
    uint64_t batch_bytes = 0;  // with the first row; 0: not known
  };

  std::vector<Span> spans_;
  uint64_t full_at_bytes_ = 0;  // the last span takes rows until the batch has this size
};

}  // namespace fanmill

#endif  // FANMILL_SINK_END_ROWS_H_
