// Finds the tasks that BATCH.TASKS names. It checks that they exist, not whether they have ended.
#ifndef FANMILL_CLI_BATCH_CHOSEN_TASKS_H_
#define FANMILL_CLI_BATCH_CHOSEN_TASKS_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "batch/options/batch_names.h"
#include "lib/client/cluster.h"
#include "lib/client/status.h"
#include "lib/core/range_set.h"
#include "lib/core/task_numbers.h"

namespace fanmill::cli {

struct ChosenTasks {
  client::BatchStatus status;
  TaskNumbers numbers;
  RangeSet positions;

  uint32_t batch() const { return status.progress.batch(); }
  // Returns "task 12.17" or "tasks 12.5-9,17".
  std::string Text() const;
};

// Returns the batch's status. It waits a moment for the seal, or until the batch has `tasks` tasks.
absl::StatusOr<client::BatchStatus> StatusWithSize(client::Cluster& cluster, uint32_t batch,
                                                   uint64_t tasks = UINT64_MAX);

// Returns kNotFound if the batch lacks one of the tasks. REQUIRES: `named` has numbers.
absl::StatusOr<ChosenTasks> ChooseTasks(client::Cluster& cluster, const NamedBatch& named);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_CHOSEN_TASKS_H_
