// fanmill submit, for those who ask for the same by another name.
#ifndef FANMILL_CLI_BATCH_SUBMIT_H_
#define FANMILL_CLI_BATCH_SUBMIT_H_

#include <functional>

#include "absl/status/statusor.h"
#include "batch/options/batch_options.h"
#include "batch/output/output_options.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {

// Starts a cluster for one batch, and returns how to reach it. It is called only after the options
// and the start of the input have been checked.
using ClusterStart = std::function<absl::StatusOr<ClusterOptions>()>;

// Sends the batch, stays to its end, and prints its outputs. Returns the exit code.
int SubmitAndWait(const ClusterOptions& cluster, const BatchOptions& batch,
                  const OutputOptions& output, bool progress, const ClusterStart& start = nullptr);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_SUBMIT_H_
