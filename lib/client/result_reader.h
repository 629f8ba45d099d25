// ResultReader: the results of a batch in the order in which they became durable, from a cursor
// on; can stop and come back.
#ifndef FANMILL_LIB_CLIENT_RESULT_READER_H_
#define FANMILL_LIB_CLIENT_RESULT_READER_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "lib/client/cluster.h"
#include "lib/core/flow/page_size.h"
#include "lib/core/range_set.h"

namespace fanmill::client {

// The fields of a Result that have a fixed size.
struct ResultHead {
  uint64_t task = 0;  // from 0
  bool part = false;  // only task, is_stderr and text hold: more of this task follows
  bool is_stderr = false;
  pb::Status status = pb::OK;
  pb::Note note = pb::NO_NOTE;
  int32_t code = 0;      // exit code or signal
  uint64_t epoch = 0;    // of the ventilator that made the attempt
  uint32_t attempt = 0;  // 1: the first
  uint32_t worker = 0;
  // The next three and `host` are 0 or empty if the task was lost, or ran under an older version.
  uint32_t slot = 0;  // from 1
  Duration start{0};  // since 1970, by the worker's clock
  Duration began{0};  // the same, since the batch's START
  Duration run{0};
  Duration expected{0};     // declared cost; 0: none
  Duration cpu{0};          // 0: not known
  uint64_t peak_bytes = 0;  // of memory; 0: not known
  uint64_t dropped = 0;     // bytes of output beyond the limit, not kept

  bool ok() const { return status == pb::OK; }
};

// One task's terminal result; or, before it, a part of an output too large for one message.
struct Result : ResultHead {
  std::string text;
  std::string host;
  std::string items;  // as in ResultChunk
  std::string value;
  std::string out;
  std::string err;         // of NOT_STARTED and LOST: why, in Fanmill's words
  std::string error_line;  // of a task that failed; LinePattern reads its marks. R141
  std::string attachment;  // a serialised Attachment; empty: none. R177
};

struct BatchEnd {
  bool cancelled = false;
  uint64_t ok = 0;
  uint64_t failed = 0;
  uint64_t cancelled_tasks = 0;
  bool has_gaps = false;  // The sink has deleted results that another reader had used. R189
};

inline BatchEnd EndOf(const BatchStatus& batch) {
  const pb::BatchProgress& tasks = batch.progress;
  return {batch.is_cancelled(), tasks.ok(), tasks.failed(), tasks.cancelled_tasks()};
}

// How far a batch was read: what stands before the sink's cursor, and so many results behind it.
struct ReadPlace {
  uint64_t cursor = 0;  // 0: the beginning
  uint64_t beyond = 0;
  friend bool operator==(const ReadPlace&, const ReadPlace&) = default;
};

class ResultReader {
 public:
  // The cluster outlives the reader, which goes on from `place`.
  ResultReader(Cluster& cluster, uint32_t batch, ReadPlace place = {});

  // Waits up to `timeout` for the next result. Nothing: none yet (end() tells whether there ever
  // will be one more). Sinks that do not answer are asked again until the patience is over.
  absl::StatusOr<std::optional<Result>> Next(Duration timeout);
  // Options::only_reader: whether what was returned so far may go when Next asks the sink, together
  // with all that did not go before. From the beginning it may.
  void MayGo(bool may_go) { may_go_ = may_go; }
  // Sets whether the caller has passed on all results so far, when Next asks the sink. The sink may
  // then delete their outputs if it needs space, and a temporary one does so at once. R189
  void SetUsed(bool is_used) {
    used_ = is_used ? UINT64_MAX : 0;
    awaits_below_ = 0;
  }
  // Does the same for only the results before the cursor of a place. The others wait for a task.
  void SetUsedBefore(uint64_t cursor, uint64_t awaited) {
    used_ = cursor == 0 ? 1 : cursor;
    awaits_below_ = awaited + 1;
  }
  // Next returns only tasks that failed. Such a reader does not count as one, so the sink goes on
  // treating the results as unread. R68
  void OnlyFailed() { only_failed_ = true; }
  // Next returns only the tasks at these positions. Such a reader does not count either. R161
  void OnlyTasks(const RangeSet& tasks) { tasks_ = tasks.Pack(); }
  // Likewise, but Next returns the result of each of their attempts, before its parts. R295
  void AllAttempts(const RangeSet& tasks) {
    OnlyTasks(tasks);
    all_attempts_ = true;
  }
  // Whether Next would return one without asking the sink.
  bool buffered() const { return !fetched_.empty(); }
  // Returns true if the last page had all results so far, and the batch had not ended.
  bool has_kept_up() const { return has_kept_up_; }
  // How the batch ended, once every result was returned.
  std::optional<BatchEnd> end() const { return buffered() ? std::nullopt : end_; }
  // Returns true if the sink has deleted results that another reader had used. R189
  bool has_gaps() const { return has_gaps_; }
  // Everything before it was returned, parts of outputs counted as results too.
  ReadPlace place() const { return place_; }
  // Returns true if the last read failed because another reader has released the results. R105
  bool is_released() const { return is_released_; }

 private:
  struct Fetched {
    Result result;
    uint64_t more;  // so many tasks behind it have the same
  };

  absl::StatusOr<bool> Fetch(Duration timeout);  // whether more is at hand there
  void Pop();

  Cluster& cluster_;
  uint32_t batch_;
  ReadPlace place_;
  uint64_t skip_;  // results that were returned before
  uint64_t next_cursor_;
  uint64_t sink_epoch_ = 0;  // of who gave it
  uint64_t mark_ = 0;        // that came with it. R110
  uint64_t asked_ = 0;       // the request that has no answer yet; 0: none
  PageSize page_;
  bool may_go_ = true;
  uint64_t used_ = 0;
  uint64_t awaits_below_ = 0;
  bool is_released_ = false;
  bool has_gaps_ = false;
  bool has_kept_up_ = true;
  bool only_failed_ = false;
  bool all_attempts_ = false;
  std::optional<pb::Ranges> tasks_;
  std::deque<Fetched> fetched_;
  std::optional<BatchEnd> end_;
};

// The positions of the tasks that have ended.
struct TaskEnds {
  RangeSet ok;
  RangeSet failed;
  std::optional<BatchEnd> end;  // of the batch
  bool is_read = false;         // A reader has had all results and files. R109
};

// Reads the ends of all tasks, or of `only` these. It does not count as reading the results. R161
absl::StatusOr<TaskEnds> ReadEnds(Cluster& cluster, uint32_t batch, const RangeSet* only = nullptr);
// Reads no result. The reply has `is_read`, or else the `error` and perhaps `pruned_by`. R109
absl::StatusOr<pb::ReadReply> AskAboutResults(Cluster& cluster, uint32_t batch);

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_RESULT_READER_H_
