// The jobs of the user's own cluster, as `status`, `doctor` and waiting commands show them.
#ifndef FANMILL_FLEET_JOBS_JOBS_VIEW_H_
#define FANMILL_FLEET_JOBS_JOBS_VIEW_H_

#include <optional>
#include <set>
#include <string>
#include <utility>

#include "fleet/jobs/job_plan.h"
#include "fleet/jobs/job_report.h"
#include "fleet/jobs/new_lines.h"
#include "lib/client/status.h"
#include "lib/core/instant.h"

namespace fanmill::cli {

// In the following, `controller` is the address as typed. The results are empty if that cluster
// uses no jobs, or is not the user's own. They are a few seconds old, and the jobs' states up
// to 30 s.

std::optional<fleet::JobPlan> JobPlanOf(const std::string& controller);
fleet::JobReport JobReportOf(const std::string& controller);

// Returns the reason why a batch waits. If Fanmill itself starts the workers, as jobs or on
// hosts, a lack of workers gets the advice for that kind of cluster.
std::string WaitingInFleet(const std::string& controller, const pb::BatchProgress& batch);

// Prints the report's summary to stderr while the caller's batch waits for a job or the fleet has a
// problem, and then each new line. It also prints each new reason of a failed job.
class JobNotices {
 public:
  explicit JobNotices(std::string controller) : controller_(std::move(controller)) {}

  // Reads the report at most once a second, so the caller may call it for each result.
  void Update();

  // The report lags behind the workers and covers all batches, so it cannot show whether the
  // caller's batch waits. WAIT_NONE: the batch moves.
  void OnWait(pb::WaitKind kind);

 private:
  void SayFailures(const fleet::JobReport& report);

  std::string controller_;
  std::optional<Instant> due_;
  bool lacks_workers_ = false;
  fleet::NewLines new_lines_;
  std::optional<std::set<std::string>> failed_;  // the jobs of the last report
  std::set<std::string> reasons_;                // that are printed, without their digits
};

}  // namespace fanmill::cli

#endif  // FANMILL_FLEET_JOBS_JOBS_VIEW_H_
