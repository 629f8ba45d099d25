// Slurm: the jobs of one cluster, through the commands sbatch, squeue and scancel. All jobs of the
// cluster have the same name, so that no record of them is needed.
#ifndef FANMILL_LIB_FLEET_SLURM_H_
#define FANMILL_LIB_FLEET_SLURM_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/fleet/allocation.h"

namespace fanmill::fleet {

struct SlurmJobs {
  std::vector<std::string> options;  // for sbatch
  std::string script;
};

class Slurm {
 public:
  explicit Slurm(std::string job_name) : job_name_(std::move(job_name)) {}

  // Asks Slurm whether it would accept such a job. Submits none.
  absl::Status Check(const SlurmJobs& jobs) const;
  // Returns the ids of the new jobs.
  absl::StatusOr<std::vector<std::string>> Submit(const SlurmJobs& jobs, uint32_t count) const;
  absl::StatusOr<std::vector<Job>> Queue() const;
  // Cancels these jobs, unless they have started.
  absl::Status CancelWaiting(const std::vector<std::string>& jobs) const;
  absl::Status CancelAllWaiting() const;
  absl::Status CancelAll() const;

 private:
  std::string job_name_;
};

// The address of a compute node.
absl::StatusOr<std::string> SlurmNodeAddress();

}  // namespace fanmill::fleet

#endif  // FANMILL_LIB_FLEET_SLURM_H_
