// What list and status say, for programs: one JSON object a line, with the names of the report.
// Times are in seconds.
#ifndef FANMILL_CLI_BATCH_STATUS_JSON_H_
#define FANMILL_CLI_BATCH_STATUS_JSON_H_

#include <optional>
#include <string>
#include <vector>

#include "cli/batch/outlook.h"
#include "cli/batch/status_attempts.h"
#include "fleet/fleet_view.h"
#include "fleet/jobs/job_report.h"
#include "lib/client/cluster.h"
#include "lib/details/causes.h"

namespace fanmill::cli {

// {"batch": 3, "phase": "running", ...} for each batch. With `causes`, which are those of the
// only batch, it has "failures" too. With the id of the cluster, a job of sbatch has
// "slurm_job_id". `attempts` adds "attempts" and "keeping_hosts", unless these are empty.
std::string BatchLines(const std::vector<client::BatchStatus>& batches, const Outlooks& outlooks,
                       const std::vector<FailureCause>* causes = nullptr, uint64_t cluster_id = 0,
                       const BatchAttempts* attempts = nullptr);
// {"members": [...], "batches": [...], "durability": "full", "owners": [...]}; a report that is not
// empty adds "slurm", "slurm_jobs" and "slurm_problems", or the same fields with "scheduler".
// With `view`, it also has "hosts", "restarts", "problems" and "supervisor".
std::string StatusLine(const pb::CommandReply& status, const Outlooks& outlooks,
                       const fleet::JobReport& report, const std::optional<fleet::FleetView>& view);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_STATUS_JSON_H_
