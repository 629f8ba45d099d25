// Packs the files that travel with a job: its script, the script that starts it, and srun.
#ifndef FANMILL_SLURM_SBATCH_JOB_FILES_H_
#define FANMILL_SLURM_SBATCH_JOB_FILES_H_

#include "lib/terminal/command.h"
#include "lib/transfer/parcel.h"
#include "slurm/sbatch/request.h"

namespace fanmill::slurm {

// Also writes the command to the spec. The job sets the `variables` itself.
// REQUIRES: the spec has its variables.
Parcel PackJob(Request& job, const Variables& variables, const cli::ClusterOptions& cluster);

}  // namespace fanmill::slurm

#endif  // FANMILL_SLURM_SBATCH_JOB_FILES_H_
