// The workers of a cluster that run as jobs: what `fanmill up` and `down` do about them.
// `fanmill allocate` requests the jobs.
#ifndef FANMILL_CLI_FLEET_JOBS_FLEET_JOBS_H_
#define FANMILL_CLI_FLEET_JOBS_FLEET_JOBS_H_

#include <set>
#include <string>

#include "absl/status/statusor.h"
#include "cli/fleet/jobs/job_plan.h"
#include "cli/fleet/record/cluster_record.h"

namespace fanmill::cli {

// Runs the script's check, prints its notices, and completes the plan, which may be the recorded
// one. Refuses a plan that would lose the jobs of a cluster that has not gone down.
absl::Status CheckScheduler(const fleet::ClusterRecord& record, fleet::JobPlan& plan);

// Puts the checked plan on record for `fanmill allocate`.
// Jobs of an earlier, different plan are cancelled if they still wait. Stops `fanmill allocate`
// if it has to start again. `controller`: where it listens.
absl::Status RecordJobs(const fleet::ClusterRecord& record, const fleet::JobPlan& plan,
                        const std::string& controller);

// Requests no more jobs, and cancels those that wait.
void StopJobRequests(const fleet::ClusterRecord& record);
// Cancels all jobs of the cluster, moves their logs into its log folder, and deletes their copies
// of the key. Returns the workers of the jobs that have not ended after some seconds. The plan
// stays on record. An error says what may be left.
absl::StatusOr<std::set<std::string>> EndJobs(const fleet::ClusterRecord& record);
// Deletes the plan. REQUIRES: EndJobs has succeeded.
void ForgetJobs(const fleet::ClusterRecord& record);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_FLEET_JOBS_FLEET_JOBS_H_
