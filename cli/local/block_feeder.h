// BlockFeeder: puts the blocks of `run --pipe` on the shelf of the worker, and adds their tasks.
// A run stores no blocks. When it is resumed, the feeder reads the input again, compares each block
// with the payload of its task, and shelves only the blocks of tasks that have not ended.
#ifndef FANMILL_CLI_LOCAL_BLOCK_FEEDER_H_
#define FANMILL_CLI_LOCAL_BLOCK_FEEDER_H_

#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "batch/input/task_source.h"
#include "cli/local/failed_tasks.h"
#include "lib/client/batch_writer.h"
#include "lib/core/range_set.h"
#include "worker/files/block_shelf.h"

namespace fanmill::cli {

class BlockFeeder {
 public:
  // The state of a batch before this part of its run.
  struct Earlier {
    std::vector<FailedTask> tasks;  // each with the number of its block
    RangeSet ended;
    bool takes_more = true;  // the blocks behind these tasks become tasks too
  };

  // `name` is that of the input.
  BlockFeeder(TaskSource source, std::string name, Earlier earlier);

  // Reads up to the first block that a task needs. kInvalidArgument: the input has changed.
  absl::Status SkipEnded();
  // Reads the rest. Calls `on_task` before it adds a task. Returns kCancelled once `interrupted`.
  absl::Status Feed(BlockShelf& shelf, client::BatchWriter& writer,
                    const std::function<bool()>& interrupted, const TaskSource::OnTask& on_task);
  // Returns true if an earlier task has not got its block.
  bool OwesBlocks() const { return next_ < owed_end_; }
  // Takes the block of a task from the shelf after its final result. Thread-safe.
  void OnEnd(BlockShelf& shelf, uint64_t task, std::string_view payload);

 private:
  // Reads up to the block of task `next_`. Returns false at the end of the input.
  absl::StatusOr<bool> Fetch(const std::function<absl::Status()>& before_read);
  bool HasEnded(uint64_t task);
  absl::Status Changed(const std::string& how) const;

  TaskSource source_;
  const std::string name_;
  const std::vector<FailedTask> earlier_;
  const bool takes_more_;
  uint64_t owed_end_;  // no earlier task from this one on needs a block
  uint64_t next_ = 0;  // the task whose block is next
  uint64_t blocks_read_ = 0;
  TaskSource::Task block_;  // the last one of them
  std::mutex mutex_;
  RangeSet ended_;  // of the earlier tasks; guarded by the mutex
};

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_LOCAL_BLOCK_FEEDER_H_
