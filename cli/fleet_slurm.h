// The workers of a cluster that run as Slurm jobs: what `fanmill up`, `down` and `status` do about
// them. `fanmill allocate` requests the jobs.
#ifndef FANMILL_CLI_FLEET_SLURM_H_
#define FANMILL_CLI_FLEET_SLURM_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/core/instant.h"
#include "lib/flags/command_spec.h"
#include "lib/fleet/cluster_record.h"
#include "lib/fleet/slurm_plan.h"
#include "lib/fleet/worker_settings.h"

namespace fanmill::cli {

struct SlurmOptions {
  bool slurm = false;
  Duration job_time{0};
  Duration idle_time = Seconds(300);
  uint32_t workers_max = 10;
  std::string shared;
  std::vector<std::string> sbatch;  // the words behind --

  // --slurm and the options that need it, in the group that `app` is at.
  void AddTo(CommandSpec& app);
  // Returns nothing without --slurm. `slots`: of each worker; 0: as the options for sbatch say.
  absl::StatusOr<std::optional<fleet::SlurmPlan>> Read(uint32_t slots,
                                                       const fleet::WorkerSettings& worker) const;
};

// Returns the request of the last `fanmill up --slurm`, or nullopt if there are no such workers.
std::optional<fleet::SlurmPlan> RecordedSlurm(const std::string& state);

// The address of this machine that Slurm's compute nodes see.
absl::StatusOr<std::string> AddressSeenBySlurm();

// Puts the request on record, for `fanmill allocate`. Jobs of an earlier, different request are
// cancelled if they still wait. `controller`: where it listens.
absl::Status RecordSlurm(const fleet::ClusterRecord& record, fleet::SlurmPlan plan,
                         const std::string& controller);

// Requests no more jobs, and cancels those that wait.
void StopSlurmRequests(const fleet::ClusterRecord& record);
// Cancels all jobs of the cluster and forgets the request. An error says what may be left.
absl::Status EndSlurmJobs(const fleet::ClusterRecord& record);

// The workers that run as Slurm jobs, and why there are no more of them. Several lines; empty if
// the cluster has none, or is not the user's own. `controller`: as typed.
std::string SlurmStatus(const std::string& controller);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_FLEET_SLURM_H_
