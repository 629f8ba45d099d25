// Sends the variables of this process with a batch of `exec` or `sbatch`.
#ifndef FANMILL_CLI_BATCH_EXEC_VARIABLES_H_
#define FANMILL_CLI_BATCH_EXEC_VARIABLES_H_

#include "absl/status/status.h"
#include "lib/client/status.h"

namespace fanmill::cli {

// The present variables of the spec come last, so that they win.
void AddCallerVariables(bool has_remote, pb::Spec& spec);

// The error advises to use the `cure`.
absl::Status RefuseLargeVariables(const pb::Spec& spec, const char* cure);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_EXEC_VARIABLES_H_
