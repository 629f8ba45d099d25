// --dry-run: shows what would be run.
#ifndef FANMILL_BATCH_INPUT_DRY_RUN_H_
#define FANMILL_BATCH_INPUT_DRY_RUN_H_

#include "batch/input/task_source.h"

namespace fanmill::cli {

// Prints the command of each task on a line of stdout, as a shell reads it. Returns the exit code.
int DryRun(TaskSource& source, pb::Spec spec);

// Returns a comment line with the options of the checkpoint, or "".
std::string CheckpointLine(const pb::Spec& spec);

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_INPUT_DRY_RUN_H_
