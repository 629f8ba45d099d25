// Scheduler: the jobs of one cluster, through the verbs of its scheduler script. All these jobs
// have the same name, so the scheduler is the only record of them.
#ifndef FANMILL_FLEET_JOBS_SCHEDULER_H_
#define FANMILL_FLEET_JOBS_SCHEDULER_H_

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "fleet/jobs/job_plan.h"
#include "fleet/jobs/job_request.h"
#include "fleet/jobs/script_answer.h"

namespace fanmill::fleet {

class Scheduler {
 public:
  using Words = std::vector<std::string>;

  explicit Scheduler(JobPlan plan, bool (*is_interrupted)() = nullptr,
                     Duration verb_time_max = Seconds(60))
      : plan_(std::move(plan)), is_interrupted_(is_interrupted), verb_time_max_(verb_time_max) {}

  // Calls `say` with a message for each verb that takes more than a few seconds.
  void SayWaitsWith(void (*say)(const std::string&)) { say_ = say; }

  // Tests whether the scheduler would accept such a job. Fills `answer` also after a failure.
  // kInvalidArgument: the options are wrong; kUnavailable: a program is missing;
  // kFailedPrecondition: the job is refused; kDeadlineExceeded: the script had to be stopped.
  absl::Status Check(const JobRequest& job, ScriptAnswer& answer) const;
  // Returns the ids of 1 to `count` new jobs. After an error, jobs may exist nevertheless.
  // REQUIRES: the plan's job folder exists.
  absl::StatusOr<Words> Submit(const JobRequest& job, uint32_t count,
                               const Words& avoid = {}) const;
  // The answer may include jobs that have ended.
  absl::StatusOr<ScriptAnswer> List() const;
  absl::Status Cancel(const Words& jobs, bool only_waiting = false) const;
  // Cancels Slurm's jobs by their name. Another script needs ids, and gets the `known` ones.
  absl::Status CancelAll(const Words& known, bool only_waiting) const;
  // Replaces the scheduler's copy of the file of --remote-env.
  absl::Status Renew() const { return Run("renew", {}).status; }
  // Deletes what the submissions have made besides the jobs.
  absl::Status Close() const { return Run("close", {}).status; }

  // Returns the file with the job's log, which may not exist. If the job writes no file, the script
  // fetches the log into `log_folder`.
  std::string FetchLog(const std::string& job, const std::string& log_folder) const;
  // Fetches the logs of as many jobs as a few seconds allow, and then cancels all of the jobs.
  absl::Status Remove(const Words& jobs, const std::string& log_folder) const;

 private:
  struct Call {
    JobRequest job = {};
    std::string script = "/dev/null";
    uint32_t count = 0;
    std::string ids = {};
    bool only_waiting = false;
    std::string avoid = {};  // nodes
  };
  struct Outcome {
    absl::Status status;
    std::string output;
  };

  absl::StatusOr<ScriptAnswer> Ask(const char* verb, const Call& call) const;
  Outcome Run(const char* verb, const Call& call) const;
  Words VariablesOf(const Call& call) const;

  JobPlan plan_;
  bool (*is_interrupted_)();
  Duration verb_time_max_;
  void (*say_)(const std::string&) = nullptr;
};

// Returns the address of this machine that the nodes of the plan see.
absl::StatusOr<std::string> AddressSeenByNodes(const JobPlan& plan);

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_JOBS_SCHEDULER_H_
