// Job: one job as its scheduler lists it, and what its state, reason and log mean for the user.
// Pure.
#ifndef FANMILL_FLEET_JOBS_JOB_H_
#define FANMILL_FLEET_JOBS_JOB_H_

#include <optional>
#include <string>
#include <vector>

#include "fleet/jobs/job_shape.h"
#include "fleet/jobs/scheduler_kind.h"

namespace fanmill::fleet {

// A failed job stays in the queue until it is cancelled, but never runs again.
enum class JobPhase { kWaiting, kRunning, kSuspended, kEnding, kEnded, kFailed };

inline constexpr char kCancelledReason[] = "CANCELLED";

struct Job {
  std::string id;
  JobPhase phase = JobPhase::kWaiting;
  std::string node = {};
  std::string reason = {};  // why it waits, or why it has not ended well
  JobShape shape = {};
  std::optional<Problem> problem = {};  // the script's explanation of the reason
};

// The jobs that a fleet may have, whatever a list shows.
struct PossibleJobs {
  std::vector<std::string> ids;
  bool may_lack_some = false;  // a submission has not given its ids yet
};

struct JobLog {
  std::string path;
  bool exists = false;
  std::string end = {};  // its last lines

  // Returns true if the setup commands are over, and the worker is calling the controller.
  bool HasWorkerStarted() const;
  // Returns the job's host, or nothing. No list may have shown the node of a job that fails at
  // once.
  std::string Node() const;
};

// Returns why a job of the queue does not run. Returns nothing if it runs, or only waits its turn.
std::optional<Problem> ObstacleOf(const SchedulerKind& kind, const Job& job);

// Describes a job that has had no worker for the `time` since it got its node, or that has waited
// so long for a node. `explain`: the scheduler's command that explains the job {}; may be empty.
Problem DelayOf(const SchedulerKind& kind, const Job& job, Duration time,
                const std::string& explain);

// Returns why the worker of a job never joined the cluster at `controller`. The text does not name
// the job. REQUIRES: the job has ended, has failed, or has a worker that is overdue.
Problem FailureOf(const SchedulerKind& kind, const Job& job, const JobLog& log,
                  const std::string& controller);

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_JOBS_JOB_H_
