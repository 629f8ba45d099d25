// The workers of a cluster that run as jobs: what `fanmill up` and `down` do about them.
// `fanmill allocate` requests the jobs.
#ifndef FANMILL_FLEET_JOBS_FLEET_JOBS_H_
#define FANMILL_FLEET_JOBS_FLEET_JOBS_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "fleet/jobs/job_plan.h"
#include "fleet/record/cluster_record.h"
#include "lib/client/status.h"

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
// of the key. `ended` receives the names of the `silent` workers whose jobs have left the queue.
// The plan stays on record. An error says what may be left.
absl::Status EndJobs(const fleet::ClusterRecord& record, const client::Members& silent = {},
                     std::vector<std::string>* ended = nullptr);
// Deletes the plan. Prints a notice if EndJobs has failed.
void ForgetJobs(const fleet::ClusterRecord& record);

}  // namespace fanmill::cli

#endif  // FANMILL_FLEET_JOBS_FLEET_JOBS_H_
