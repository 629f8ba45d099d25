// ReopenedBatch: takes back what the journals of a run say of its batch, so that the next part of
// the run does more than the rest: tasks run again because their results are no longer stored, or
// more tasks are added. For a run that nothing has open. The batch may have ended.
#ifndef FANMILL_CLI_LOCAL_REOPENED_BATCH_H_
#define FANMILL_CLI_LOCAL_REOPENED_BATCH_H_

#include <cstdint>
#include <initializer_list>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/core/range_set.h"
#include "lib/journal/row_store.h"
#include "proto/records.pb.h"

namespace fanmill::cli {

class ReopenedBatch {
 public:
  // `directory`: of the run. Reads the whole ledger.
  static absl::StatusOr<ReopenedBatch> Read(const std::string& directory, Durability durability,
                                            uint32_t batch);

  // Tasks that ended, and whose results were deleted after they had been printed. R105
  const RangeSet& gone() const { return gone_; }
  RangeSet EndedTasks() const;  // those that do not run again
  bool ended() const { return closed_row_ != 0; }
  // Whether the manifest has the tasks. Older versions deleted them when the batch had ended.
  bool has_tasks() const { return has_tasks_; }
  // Whether the ledger has an end for each task.
  bool is_complete() const { return is_complete_; }

  // REQUIRES: has_tasks(). The tasks that are gone() run again.
  absl::Status RunGoneAgain() const { return Reopen(false, true); }
  // Likewise. More tasks can be added.
  absl::Status TakeBackSeal() const { return Reopen(true, false); }
  // Deletes the results of all tasks, which are gone() then. REQUIRES: ended() and is_complete().
  absl::Status DropResults() const;

 private:
  ReopenedBatch(std::string directory, Durability durability, uint32_t batch)
      : directory_(std::move(directory)), durability_(durability), batch_(batch) {}
  absl::StatusOr<RowStore> Open(const char* journal) const;
  absl::Status Reopen(bool keep_ends, bool keep_seal) const;
  absl::Status RewriteLedger(const std::vector<uint64_t>& deleted, const v1::ReleasedFact& released,
                             bool compact) const;
  absl::Status DropFromManifest(std::initializer_list<v1::ManifestRecord::FactCase> facts) const;

  std::string directory_;
  Durability durability_;
  uint32_t batch_;
  RangeSet gone_;
  bool has_tasks_ = false;
  bool is_complete_ = false;
  v1::ReleasedFact released_;  // the newest
  v1::ReleasedFact ends_;      // of all tasks, as if all rows below had been released
  std::vector<uint64_t> result_rows_;
  // Rows of the ledger; 0: there is none.
  uint64_t released_row_ = 0;
  uint64_t sealed_row_ = 0;
  uint64_t closed_row_ = 0;
};

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_LOCAL_REOPENED_BATCH_H_
