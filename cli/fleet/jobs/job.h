// Job: one job as Slurm lists it, and what its state, reason and log mean for the user. Pure.
#ifndef FANMILL_CLI_FLEET_JOBS_JOB_H_
#define FANMILL_CLI_FLEET_JOBS_JOB_H_

#include <optional>
#include <string>

#include "cli/fleet/jobs/job_report.h"
#include "cli/fleet/jobs/job_shape.h"

namespace fanmill::fleet {

enum class JobPhase { kWaiting, kRunning, kSuspended, kEnding, kEnded };

struct Job {
  std::string id;  // "1234_5", or "1234" outside an array
  std::string state = "PENDING";
  std::string node = {};
  std::string reason = {};  // why it waits, in Slurm's words
  JobShape shape = {};

  JobPhase phase() const;
  // Returns true if Slurm has put the job back after a failure, and will not start it again.
  bool IsHeldAfterFailure() const;
};

// The name of the worker that the job runs.
std::string WorkerNameOf(const std::string& job);

struct JobLog {
  std::string path;
  bool exists = false;
  std::string end = {};  // its last lines

  // Returns true if the setup commands are over, and the worker is calling the controller.
  bool HasWorkerStarted() const;
};

// Returns why a job of the queue does not run. Returns nothing if it runs, or only waits its turn.
std::optional<Problem> ObstacleOf(const Job& job);

// Returns why the worker of a job never joined the cluster at `controller`. The text does not name
// the job. REQUIRES: the job has ended, is held after a failure, or has a worker that is overdue.
Problem FailureOf(const Job& job, const JobLog& log, const std::string& controller);

}  // namespace fanmill::fleet

#endif  // FANMILL_CLI_FLEET_JOBS_JOB_H_
