// JobRequest: the resources that one job requests, and the script that it runs. Schedulers store
// such scripts, so it contains the path of the cluster's key, and never the key. Pure.
#ifndef FANMILL_FLEET_JOBS_JOB_REQUEST_H_
#define FANMILL_FLEET_JOBS_JOB_REQUEST_H_

#include <cstdint>
#include <string>
#include <vector>

#include "fleet/jobs/job_plan.h"
#include "fleet/jobs/job_shape.h"

namespace fanmill::fleet {

struct JobRequest {
  uint32_t cpus = 0;  // for all three, 0 is no request
  uint64_t memory_mib = 0;
  uint32_t gpus = 0;
  std::vector<std::string> options;  // follow those of the user
  std::string program;               // the worker as the nodes see it
  std::string script;                // takes the arguments ID [WORKER KEY]
};

// Returns the slots that the user has chosen for a job, or 0.
uint32_t SlotsPerJob(const JobPlan& plan);
// Returns the number of tasks of this shape that fit into the slots of a job, at least 1. Tasks
// with a share must also fit on one GPU, unless the user has chosen the GPUs.
uint32_t TasksPerJob(const JobPlan& plan, const JobShape& shape);

// The job has room for `tasks` of the shape. A job of the plain shape has the slots of the plan.
JobRequest RequestOf(const JobPlan& plan, const std::string& controller, const std::string& program,
                     const JobShape& shape = {}, uint32_t tasks = 1);

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_JOBS_JOB_REQUEST_H_
