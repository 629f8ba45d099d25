// Turns --dependency into the order of a batch.
#ifndef FANMILL_CLI_SLURM_SBATCH_DEPENDENCIES_H_
#define FANMILL_CLI_SLURM_SBATCH_DEPENDENCIES_H_

#include "absl/status/status.h"
#include "cli/slurm/sbatch/request.h"
#include "lib/client/cluster.h"

namespace fanmill::slurm {

absl::Status AddDependencies(client::Cluster& cluster, Request& job);

}  // namespace fanmill::slurm

#endif  // FANMILL_CLI_SLURM_SBATCH_DEPENDENCIES_H_
