// Prints the output of one task: from its worker while it runs, and the rest from the sink when it
// has ended. Each byte of an attempt appears once. It does not count as reading the results. R157
#ifndef FANMILL_CLI_BATCH_TASK_LOG_H_
#define FANMILL_CLI_BATCH_TASK_LOG_H_

#include "cli/batch/chosen_tasks.h"
#include "lib/client/cluster.h"

namespace fanmill::cli {

// With `follow`, it returns only when the task has ended. Returns the exit code.
// REQUIRES: `task` has one position, and the cluster has kRevisionSteering.
int PrintTaskLog(client::Cluster& cluster, const ChosenTasks& task, bool follow);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_TASK_LOG_H_
