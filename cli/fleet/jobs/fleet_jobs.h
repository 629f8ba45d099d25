// The workers of a cluster that run as Slurm jobs: what `fanmill up`, `down` and `status` do about
// them. `fanmill allocate` requests the jobs.
#ifndef FANMILL_CLI_FLEET_JOBS_FLEET_JOBS_H_
#define FANMILL_CLI_FLEET_JOBS_FLEET_JOBS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "cli/fleet/jobs/job_plan.h"
#include "cli/fleet/jobs/job_report.h"
#include "cli/fleet/record/cluster_record.h"
#include "cli/fleet/record/worker_settings.h"
#include "lib/client/status.h"
#include "lib/core/instant.h"
#include "lib/flags/command_spec.h"

namespace fanmill::cli {

struct JobOptions {
  bool slurm = false;
  std::string job_time;  // as typed
  std::string idle_time = "5m";
  uint32_t workers_max = 10;
  std::string shared;
  std::vector<std::string> sbatch;  // the words behind --

  // --slurm and the options that need it, in the group that `app` is at.
  void AddTo(CommandSpec& app);
  // Returns nothing without --slurm. `slots`: of each worker; 0: as the options for sbatch say.
  // Prints a notice for each setting that the jobs do not get.
  absl::StatusOr<std::optional<fleet::JobPlan>> Read(uint32_t slots,
                                                     const fleet::WorkerSettings& worker) const;
};

// Returns the request of the last `fanmill up --slurm`, also after `fanmill down`. Returns nullopt
// if there is none.
std::optional<fleet::JobPlan> RecordedJobs(const std::string& state);

// Checks the request, which may be the recorded one, and puts it on record for `fanmill allocate`.
// Jobs of an earlier, different request are cancelled if they still wait. Stops `fanmill allocate`
// if it has to start again. `controller`: where it listens.
absl::Status RecordJobs(const fleet::ClusterRecord& record, fleet::JobPlan plan,
                        const std::string& controller);

// Requests no more jobs, and cancels those that wait.
void StopJobRequests(const fleet::ClusterRecord& record);
// Cancels all jobs of the cluster, moves their logs into its log folder, and deletes their copy of
// the key. The request stays on record. An error says what may be left.
absl::Status EndJobs(const fleet::ClusterRecord& record);
// Deletes the request. REQUIRES: EndJobs has succeeded.
void ForgetJobs(const fleet::ClusterRecord& record);

// In the following, `controller` is the address as typed. The results are empty if that cluster
// uses no Slurm jobs, or is not the user's own. They are a few seconds old, and Slurm's states up
// to 30 s.

std::optional<fleet::JobPlan> JobPlanOf(const std::string& controller);
fleet::JobReport JobReportOf(const std::string& controller);
// Returns the report's summary and a line for each job.
std::string JobStatus(const std::string& controller);

// Returns the reason why a batch waits. If Fanmill itself starts the workers, as Slurm jobs or on
// hosts, a lack of workers gets the advice for that kind of cluster.
std::string WaitingInFleet(const std::string& controller, const pb::BatchProgress& batch);

// Prints the report's summary to stderr while a batch waits for a job, and again when it changes.
class JobNotices {
 public:
  explicit JobNotices(std::string controller) : controller_(std::move(controller)) {}

  // Reads the report at most once a second, so the caller may call it for each result.
  void Update();

 private:
  std::string controller_;
  std::optional<Instant> due_;
  client::WaitingReasons printed_;
};

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_FLEET_JOBS_FLEET_JOBS_H_
