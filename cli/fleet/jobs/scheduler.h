// Slurm: the jobs of one cluster, through the commands sbatch, squeue and scancel. All jobs of the
// cluster have the same name, so that no record of them is needed.
#ifndef FANMILL_CLI_FLEET_JOBS_SCHEDULER_H_
#define FANMILL_CLI_FLEET_JOBS_SCHEDULER_H_

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "cli/fleet/jobs/job.h"

namespace fanmill::fleet {

struct SlurmJobs {
  std::vector<std::string> options;  // for sbatch
  std::string script;
  std::string log_folder;  // each job writes ID.log there
};

class Slurm {
 public:
  // The commands get `variables` (NAME=VALUE), and run in the first of `directories` that exists.
  Slurm(std::string job_name, std::vector<std::string> variables,
        std::vector<std::string> directories)
      : job_name_(std::move(job_name)),
        variables_(std::move(variables)),
        directories_(std::move(directories)) {}

  // Asks Slurm whether it would accept such a job. Submits none.
  absl::Status Check(const SlurmJobs& jobs) const;
  // Returns the ids of the new jobs: fewer than `count` if that many need an array, and Slurm
  // refuses it. After an error, jobs may exist nevertheless.
  absl::StatusOr<std::vector<std::string>> Submit(const SlurmJobs& jobs, uint32_t count) const;
  // Includes the jobs that have ended in the last minutes.
  absl::StatusOr<std::vector<Job>> Queue() const;
  absl::Status Cancel(const std::vector<std::string>& jobs) const;
  // Cancels these jobs, unless they have started.
  absl::Status CancelWaiting(const std::vector<std::string>& jobs) const;
  absl::Status CancelAllWaiting() const;
  absl::Status CancelAll() const;

  // Returns the address of this machine that the compute nodes see.
  absl::StatusOr<std::string> AddressSeenByNodes() const;

 private:
  using Words = std::vector<std::string>;

  // Returns the id of the job or array. `array_size`: 0 for a single job.
  absl::StatusOr<std::string> Sbatch(const SlurmJobs& jobs, uint32_t array_size) const;
  // No `jobs`: all jobs of the cluster.
  absl::Status Scancel(const Words& jobs, bool only_waiting) const;
  // Returns the lines of the command's stdout. Warnings go to its stderr.
  absl::StatusOr<Words> Run(const Words& command, const std::string& input = "") const;

  std::string job_name_;
  Words variables_;
  Words directories_;
};

}  // namespace fanmill::fleet

#endif  // FANMILL_CLI_FLEET_JOBS_SCHEDULER_H_
