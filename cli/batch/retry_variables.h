// Decides which variables a retry gets. The cluster has deleted those of the earlier submitter, so
// a retry takes them from its own caller. R200
#ifndef FANMILL_CLI_BATCH_RETRY_VARIABLES_H_
#define FANMILL_CLI_BATCH_RETRY_VARIABLES_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "cli/batch/earlier_batch.h"

namespace fanmill::cli {

// Refuses a retry whose command would lack a variable that it had, or would get those of another
// person. `payload` is as in NewBatch.
absl::Status CheckRetryVariables(client::Cluster& cluster, const EarlierBatch& earlier,
                                 const std::string& payload, pb::Spec& spec);

// Returns NewBatch.variables. `sbatch` has chosen those of a job, so their names stay.
std::optional<std::vector<std::string>> VariablesOfRetry(const pb::Spec& spec);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_RETRY_VARIABLES_H_
