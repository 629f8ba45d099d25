// Answers srun and salloc outside a job. Each replaces this process, and returns only an error.
#ifndef FANMILL_SLURM_OUTSIDE_JOB_H_
#define FANMILL_SLURM_OUTSIDE_JOB_H_

#include "absl/status/status.h"
#include "lib/terminal/command.h"
#include "slurm/base/options.h"

namespace fanmill::slurm {

// Runs one task with `fanmill exec`. It has fewer options than the srun of a job.
absl::Status SrunAlone(Words words, const cli::ClusterOptions& cluster, bool is_captured);

// Calls the salloc of a real Slurm, after a notice.
absl::Status Salloc(Words words);

}  // namespace fanmill::slurm

#endif  // FANMILL_SLURM_OUTSIDE_JOB_H_
