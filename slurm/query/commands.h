// The commands that list and steer jobs.
#ifndef FANMILL_SLURM_QUERY_COMMANDS_H_
#define FANMILL_SLURM_QUERY_COMMANDS_H_

#include "absl/status/status.h"
#include "slurm/base/call.h"

namespace fanmill::slurm {

absl::Status Squeue(const Call& call);
absl::Status Sacct(const Call& call);
absl::Status Scancel(const Call& call);
absl::Status Sinfo(const Call& call);
absl::Status Scontrol(const Call& call);
absl::Status Sacctmgr(const Call& call);
absl::Status Sshare(const Call& call);

}  // namespace fanmill::slurm

#endif  // FANMILL_SLURM_QUERY_COMMANDS_H_
