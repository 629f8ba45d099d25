// DemandCounter: decides for each shape how many more tasks should run at once, and which batches
// get no jobs. It does not consider --max-workers, nor the jobs in the queue. Pure.
#ifndef FANMILL_FLEET_JOBS_DEMAND_H_
#define FANMILL_FLEET_JOBS_DEMAND_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "fleet/jobs/job_shape.h"
#include "fleet/jobs/pace.h"
#include "fleet/jobs/scheduler_kind.h"
#include "lib/client/status.h"
#include "lib/core/instant.h"
#include "lib/core/suits.h"

namespace fanmill::fleet {

inline constexpr Duration kMinute = Seconds(60);
// A worker takes no new tasks in the last minutes of its job. A task must be shorter than the job
// by this time, so that the worker of a new job gets it (R168).
inline constexpr Duration kLastMinutes = 2 * kMinute;
// A worker needs this much of its job to start, and to deliver its last results. R168
inline constexpr Duration kJobOverhead = kMinute;
// Batches with further needs count when earlier ones have ended.
inline constexpr size_t kNeedsCountedMax = 64;
inline constexpr size_t kBatchesWithoutJobsMax = 5;  // in a report; the others are only counted
// So many jobs may end early, or under one task, before their ends count as failures. R219
inline constexpr uint32_t kEndedJobsMax = 10;

// The tasks of one shape that may start now.
struct Demand {
  uint32_t batch = 0;   // the oldest batch that has such tasks
  Needs needs;          // of that batch, without its handler
  std::string waiting;  // the reason why that batch waits

  uint64_t tasks = 0;               // so many more should run at once
  uint64_t startable = 0;           // so many more could
  uint64_t later = 0;               // so many further ones may become startable
  uint32_t workers_min = 0;         // a batch starts only with so many more workers
  bool is_awaited = false;          // a batch has too few workers to go on
  std::vector<Needs> running = {};  // the needs of the batches whose tasks some worker can get

  // Returns true if the worker can get some of the tasks.
  bool IsServedBy(const pb::Member& worker) const;
  // Returns why it gets none.
  std::string WhyNotServedBy(const pb::Member& worker) const;
};

// Returns the number of tasks of this shape that the worker can run at once.
uint32_t PlacesOn(const pb::Member& worker, const JobShape& shape);

// Returns a problem if the batch needs items or tags that no job has. Each job has the `tags`.
std::optional<Problem> WhyNoJobSuits(const SchedulerKind& kind, const pb::BatchProgress& batch,
                                     const std::set<std::string>& tags);

// The open batches of one shape, whether or not their tasks wait.
struct ShapeUse {
  bool has_new_success = false;  // since the last status
  bool ends_jobs = false;        // many jobs have ended under one of their tasks
};

struct Demands {
  std::map<JobShape, Demand> shapes;
  std::map<JobShape, ShapeUse> uses;
  std::optional<Problem> job_ender;  // names the first such task
  // Each problem names a batch. The flag is true if no other worker can run that batch.
  std::vector<std::pair<Problem, bool>> without_jobs;
  uint64_t further_without_jobs = 0;

  ShapeUse UseOf(const JobShape& shape) const {
    return uses.contains(shape) ? uses.at(shape) : ShapeUse();
  }
};

class DemandCounter {
 public:
  // The worker of each job has the `tags`. A `job_time` of 0 is no limit.
  DemandCounter(SchedulerKind kind, Duration job_time, std::set<std::string> tags)
      : kind_(std::move(kind)), job_time_(job_time), tags_(std::move(tags)) {}

  // `passed`: since the last call. `shapes`: of the jobs, by the name of their worker.
  Demands Count(const pb::CommandReply& status, const std::map<std::string, JobShape>& shapes,
                Duration passed);

 private:
  void NoteUse(const pb::BatchProgress& batch, const Needs& needs, const Pace& pace,
               Demands& demands) const;
  // Returns a problem if the tasks of the batch do not fit into a job.
  std::optional<Problem> WhyTooLong(const pb::BatchProgress& batch, bool has_waiting,
                                    const Pace& pace) const;

  const SchedulerKind kind_;
  const Duration job_time_;
  const std::set<std::string> tags_;
  std::map<uint32_t, Pace> paces_;  // by batch
};

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_JOBS_DEMAND_H_
