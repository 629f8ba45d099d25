// Turns --dependency into the order of a batch.
#ifndef FANMILL_SLURM_SBATCH_DEPENDENCIES_H_
#define FANMILL_SLURM_SBATCH_DEPENDENCIES_H_

#include "absl/status/status.h"
#include "lib/client/cluster.h"
#include "slurm/sbatch/request.h"

namespace fanmill::slurm {

absl::Status AddDependencies(client::Cluster& cluster, Request& job);

}  // namespace fanmill::slurm

#endif  // FANMILL_SLURM_SBATCH_DEPENDENCIES_H_
