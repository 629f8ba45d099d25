// Reads from a job's variables when the job ends, what it may use, and how the processes that one
// srun has started on this host share its resources. A variable that is not valid counts as not
// set.
#ifndef FANMILL_WORKER_PROCESS_SLURM_STEP_H_
#define FANMILL_WORKER_PROCESS_SLURM_STEP_H_

#include <cstdint>
#include <optional>

#include "lib/core/instant.h"
#include "worker/process/variables.h"

namespace fanmill {

// Returns the time from `unix_s` until the end of the job, or 0 if the end has passed. The end
// comes from Fanmill's job script or from Slurm. If both state one, the next one to come counts.
std::optional<Duration> JobTimeLeft(const Variables& environment, int64_t unix_s);

// Returns true in a job of Fanmill, and in any job of Slurm, Grid Engine, HTCondor, PBS or LSF.
bool IsInJob(const Variables& environment);

// Returns the disk space that the job may use, or UINT64_MAX if its scheduler script states none.
uint64_t JobDiskBytes(const Variables& environment);

// Returns the number of GPUs that Fanmill has requested for the job, or 0.
uint32_t JobGpus(const Variables& environment);

// Returns the number of processes that srun has started on this host, or 1 without srun.
uint32_t SlurmTasksOnHost(const Variables& environment);

// Returns true if an earlier process of srun on this host may see the same GPUs.
bool SharesSlurmGpus(const Variables& environment);

}  // namespace fanmill

#endif  // FANMILL_WORKER_PROCESS_SLURM_STEP_H_
