// Plan: a simulated site, the fleet that a user starts there, and its batches.
#ifndef FANMILL_TESTS_FLEET_SITE_PLAN_H_
#define FANMILL_TESTS_FLEET_SITE_PLAN_H_

#include <cstdint>
#include <vector>

#include "fleet/jobs/demand.h"
#include "fleet/jobs/job_shape.h"
#include "lib/core/instant.h"

namespace fanmill::site {

using fleet::kMinute;
inline constexpr Duration kHour = 60 * kMinute;
inline constexpr Duration kForEver = 1000 * kHour;
inline constexpr Instant kStart = Instant(kHour);  // the times of a plan count from here

enum class NodeKind {
  kGood,
  kFails,  // its jobs end after a few seconds
  kHangs,  // its jobs never start
  kDead,   // its jobs are deleted, and never leave the list
  kKills,  // its jobs die soon after their workers have joined
};

struct BatchPlan {
  std::vector<Duration> tasks;  // a task of no length fails
  Duration expected{0};         // as with --expect
  Duration arrives{0};
  fleet::JobShape shape = {};
  Duration estimate{0};  // of each task, by the driver of a pipeline
};

struct Plan {
  uint64_t seed = 1;

  fleet::SchedulerKind kind = {"site"};
  std::vector<NodeKind> nodes = std::vector<NodeKind>(200);
  uint32_t jobs_per_node = 1;
  Duration queue_wait = Seconds(5);
  Duration queue_spread{0};  // a job waits up to so much longer
  Duration setup = Seconds(10);
  uint32_t quota = UINT32_MAX;  // of the user's jobs in the queue
  Duration other_job_ends{0};   // until then, another job of the user takes a place of the quota
  bool admits_part = false;     // of a submission
  bool heeds_avoid = false;
  bool has_sidecar = false;    // a job outlives its worker
  Duration preempts_every{0};  // each job, on average; 0: never
  bool requeues = false;       // a job that it has preempted
  Duration breaks = kForEver;  // from then on, all nodes fail their new jobs
  Duration recovers = kForEver;
  Duration list_lag{0};
  Duration list_down{0};        // at the end of each hour
  uint32_t loses_reply_of = 0;  // every so many submissions time out, but make their jobs

  uint32_t workers_max = 10;
  uint32_t slots = 1;
  Duration job_time = 4 * kHour;
  Duration idle_time = 5 * kMinute;
  std::vector<BatchPlan> batches;
  Duration allocator_dies = kForEver;
  Duration down = 48 * kHour;  // at the latest; otherwise after the last task
};

Plan DrawPlan(uint64_t seed);

// The benchmark and the tests share the following plans.

// Returns 100 workers with an hour in the queue.
Plan LongQueue();
// Returns a fleet of 10 whose site admits only `quota` jobs, which last for an hour.
Plan FullQuota(uint32_t quota);
// Returns ten hours of work for the good nodes. The first of every ten nodes is of this kind, or is
// missing if the kind is kGood.
Plan OneNodeInTen(NodeKind kind, uint32_t nodes, Duration queue_wait);
// Returns a day at a site where all nodes are of this kind.
Plan BrokenSite(NodeKind kind, Duration queue_wait);

}  // namespace fanmill::site

#endif  // FANMILL_TESTS_FLEET_SITE_PLAN_H_
