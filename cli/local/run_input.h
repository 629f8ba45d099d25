// RunInput: what a run still has to read. Of one that goes on, what is there of its tasks is
// compared with what its input says now: each value, before anything runs.
#ifndef FANMILL_CLI_LOCAL_RUN_INPUT_H_
#define FANMILL_CLI_LOCAL_RUN_INPUT_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "batch/input/task_source.h"
#include "batch/input/task_values.h"
#include "cli/local/block_feeder.h"
#include "cli/local/failed_tasks.h"
#include "cli/local/kept_values.h"
#include "cli/local/run_order.h"
#include "cli/local/run_progress.h"
#include "lib/client/batch_writer.h"

namespace fanmill::cli {

class RunInput {
 public:
  // Of one that begins. Completes `spec`.
  static absl::StatusOr<RunInput> Begin(const RunOptions& options, pb::Spec& spec);
  // Opens the input of a run that is resumed after `shown`. kInvalidArgument: a value that the run
  // had read has changed. The rest of the input is read as it is now, with a message if the file
  // has changed. `values` gets the values of the tasks that exist already.
  static absl::StatusOr<RunInput> GoOn(const RunOrder& order, const RunProgress& shown,
                                       pb::Spec& spec, TaskValues& values);

  // The batch has ended, and its ventilator knows it no more: there is nothing to be added.
  bool over() const { return over_; }
  const KeptBatch& kept() const { return kept_; }
  TaskSource& source() { return *source_; }  // REQUIRES: of one that begins
  // The tasks of a round above the first.
  const std::optional<std::vector<FailedTask>>& again() const { return again_; }
  // Adds the tasks that the batch lacks, but not the seal. Returns kCancelled once `interrupted`.
  // What tasks are made of goes into `values`, unless that is null; how many there are into `read`.
  absl::Status AddTo(client::BatchWriter& writer, const std::function<bool()>& interrupted,
                     TaskValues* values, std::atomic<uint64_t>& read, BlockShelf& shelf);
  // Returns true if AddTo has left a task of the batch without its block.
  bool OwesBlocks() const { return blocks_ != nullptr && blocks_->OwesBlocks(); }
  // Frees the block of a task that has ended. Thread-safe.
  void OnResult(const client::Result& result, const TaskValues& values, BlockShelf& shelf);

 private:
  absl::Status OpenSource(const RunOrder& order, pb::Spec& spec);
  absl::Status ResumeBlocks(const RunOrder& order, pb::Spec& spec, TaskValues& values);
  absl::Status ResumeParts(const RunOrder& order, pb::Spec& spec, TaskValues& values);
  absl::Status Compare(const RunOrder& order, const pb::Spec& spec, TaskValues& values);
  absl::Status CheckTask(uint64_t task, std::string_view payload, bool packed, bool from_stdin);
  absl::StatusOr<bool> HasMoreValues(const RunOrder& order, pb::Spec spec);
  absl::Status TakeAddedValues(const RunOrder& order, pb::Spec& spec);
  absl::Status Changed(const RunOrder& order, const std::string& how) const;

  bool over_ = false;
  KeptBatch kept_;
  std::optional<TaskSource> source_;
  std::unique_ptr<BlockFeeder> blocks_;  // with --pipe, it has the source
  std::optional<std::vector<FailedTask>> again_;
};

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_LOCAL_RUN_INPUT_H_
