// sbatch: submits a script as a marked batch, with one task for each element. R244
#ifndef FANMILL_SLURM_SBATCH_SBATCH_H_
#define FANMILL_SLURM_SBATCH_SBATCH_H_

#include "absl/status/statusor.h"
#include "slurm/base/call.h"

namespace fanmill::slurm {

// Returns the exit code, which is that of the job with --wait.
absl::StatusOr<int> Sbatch(const Call& call);

}  // namespace fanmill::slurm

#endif  // FANMILL_SLURM_SBATCH_SBATCH_H_
