// JobPlan: the request of `fanmill up --scheduler`, and the folder of its jobs. The cluster's
// directory keeps the plan, so that `fanmill allocate` can start again at any time.
#ifndef FANMILL_FLEET_JOBS_JOB_PLAN_H_
#define FANMILL_FLEET_JOBS_JOB_PLAN_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "fleet/jobs/job_report.h"
#include "fleet/jobs/scheduler_kind.h"
#include "fleet/record/worker_settings.h"
#include "lib/core/instant.h"

namespace fanmill::fleet {

inline constexpr uint32_t kWorkersMaxDefault = 10;
inline constexpr Duration kIdleTimeDefault = Seconds(300);

struct JobPlan {
  SchedulerKind kind;
  std::string cluster;    // ClusterRecord::Id
  std::string shared;     // a folder that all nodes see, unless the scheduler copies its files
  Duration job_time{0};   // the time limit of a job; 0: none
  Duration idle_time{0};  // a worker leaves after this time without a task
  uint32_t workers_max = 1;
  uint32_t slots = 0;                        // of each worker; 0: not given
  std::vector<std::string> options;          // the words behind --
  std::vector<std::string> variables;        // the user's settings for the script, as NAME=VALUE
  std::map<std::string, std::string> place;  // the script's own variables that locate the jobs
  std::string directory;                     // of `fanmill up`; relative paths begin there
  WorkerSettings worker;

  // The record omits these two.
  std::string script_file;         // a site's script, or its copy
  std::vector<std::string> nodes;  // from the script's check

  // A line for each value. REQUIRES: `shared` and `options` contain no line break.
  std::string Text() const;
  static JobPlan Parse(const std::string& text);

  std::string JobName() const { return "fanmill-" + cluster; }
  // Holds the key, the scripts of the jobs and their logs.
  std::string JobFolder() const { return shared + "/" + kind.Key() + "-" + cluster; }
  std::string KeyFile() const { return JobFolder() + "/key"; }
  std::string LogOf(const std::string& job) const { return JobFolder() + "/" + job + ".log"; }
  // Returns the plan's file in the cluster's directory, or the file with one of the endings below.
  std::string FileIn(const std::string& state, const char* ending = "") const {
    return state + "/" + kind.Key() + ending;
  }
};

inline constexpr char kReportEnding[] = ".status";
inline constexpr char kShapesEnding[] = ".shapes";
inline constexpr char kScriptEnding[] = ".script";

// Returns the last plan of the cluster, also after `fanmill down`, or nullopt if it has none.
std::optional<JobPlan> RecordedJobs(const std::string& state);
// Returns the last report of `fanmill allocate`.
JobReport ReportIn(const std::string& state, const JobPlan& plan);

// Replaces the file in one step, unless it has this text.
absl::Status WriteExecutable(const std::string& path, const std::string& text);

// Works like MakeOwnDirectory, but its errors name --shared.
absl::Status MakeSharedDirectory(const std::string& path);

// Puts what the jobs need into the shared folder. Returns the worker program there. `key_file`: of
// the cluster, or empty.
absl::StatusOr<std::string> PrepareNodes(const JobPlan& plan, const std::string& key_file,
                                         const std::string& worker_executable);

// Moves the log of each job to `log_folder`/job-ID.log, and deletes the job folder with the key.
void CloseJobFolder(const JobPlan& plan, const std::string& log_folder);

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_JOBS_JOB_PLAN_H_
