// Prints the output of one task: from its worker while it runs, and the rest from the sink when it
// has ended. Each byte of an attempt appears once. It does not count as reading the results. R157
#ifndef FANMILL_CLI_BATCH_TASK_LOG_H_
#define FANMILL_CLI_BATCH_TASK_LOG_H_

#include <cstdint>

#include "cli/batch/chosen_tasks.h"
#include "lib/client/cluster.h"

namespace fanmill::cli {

struct LogChoice {
  bool follow = false;   // until the task has ended
  bool all = false;      // each attempt, also in the retries and the origins of the batch
  uint32_t attempt = 0;  // 0: the last one
};

// Returns the exit code.
// REQUIRES: `task` has one position.
int PrintTaskLog(client::Cluster& cluster, const ChosenTasks& task, const LogChoice& choice);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_TASK_LOG_H_
