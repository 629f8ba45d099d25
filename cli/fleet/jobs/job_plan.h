// JobPlan: the request of `fanmill up --slurm`, and the jobs that follow from it. The cluster's
// directory keeps it, so that `fanmill allocate` can start again at any time.
//
// Slurm stores the scripts and environments of jobs. They contain the path of the cluster's key,
// never the key. Key, worker program and logs lie in a folder that the compute nodes share with
// this machine.
#ifndef FANMILL_CLI_FLEET_JOBS_JOB_PLAN_H_
#define FANMILL_CLI_FLEET_JOBS_JOB_PLAN_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "cli/fleet/jobs/job_shape.h"
#include "cli/fleet/jobs/scheduler.h"
#include "cli/fleet/record/worker_settings.h"
#include "lib/core/instant.h"

namespace fanmill::fleet {

struct JobPlan {
  std::string cluster;    // ClusterRecord::Id
  std::string shared;     // a folder that all nodes see
  Duration job_time{0};   // the time limit of a job
  Duration idle_time{0};  // a worker leaves after this time without a task
  uint32_t workers_max = 1;
  uint32_t slots = 0;                  // of each worker; 0: as the options for sbatch say
  std::vector<std::string> options;    // for sbatch
  std::vector<std::string> variables;  // the user's settings for Slurm's commands, as NAME=VALUE
  std::string directory;               // of `fanmill up`; relative paths begin there
  WorkerSettings worker;

  // A line for each value. REQUIRES: `shared` and `options` contain no line break.
  std::string Text() const;
  static JobPlan Parse(const std::string& text);

  std::string JobName() const { return "fanmill-" + cluster; }
  // Holds the key and the logs.
  std::string JobFolder() const { return shared + "/slurm-" + cluster; }
  std::string KeyFile() const { return JobFolder() + "/key"; }
  std::string LogOf(const std::string& job) const { return JobFolder() + "/" + job + ".log"; }
};

// In the cluster's directory.
inline constexpr char kJobPlanFile[] = "slurm";
inline constexpr char kJobStatusFile[] = "slurm.status";

Slurm SlurmOf(const JobPlan& plan);

// Returns the number of tasks of this shape that fit into the slots of a job, at least 1.
uint32_t TasksPerJob(const JobPlan& plan, const JobShape& shape);

// `program`: the worker as the nodes see it. Each job has room for `tasks` of the shape. A job of
// the plain shape always has the slots of the plan.
SlurmJobs JobsOf(const JobPlan& plan, const std::string& controller, const std::string& program,
                 const JobShape& shape = {}, uint32_t tasks = 1);

// Works like MakeOwnDirectory, but its errors name --shared.
absl::Status MakeSharedDirectory(const std::string& path);

// Puts what the jobs need into the shared folder. Returns the worker program there. `key_file`: of
// the cluster, or empty.
absl::StatusOr<std::string> PrepareNodes(const JobPlan& plan, const std::string& key_file,
                                         const std::string& worker_executable);

// Moves the log of each job to `log_folder`/job-ID.log, and deletes the job folder with the key.
void CloseJobFolder(const JobPlan& plan, const std::string& log_folder);

}  // namespace fanmill::fleet

#endif  // FANMILL_CLI_FLEET_JOBS_JOB_PLAN_H_
