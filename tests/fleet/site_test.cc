// Fleets at simulated sites. To see what happens with a seed: build/bin/site_sim SEED
#include <gtest/gtest.h>

#include <vector>

#include "tests/core/rounds.h"
#include "tests/fleet/site/simulation.h"

namespace fanmill::site {
namespace {

Outcome Checked(const Plan& plan) {
  Outcome outcome = Simulate(plan);
  EXPECT_EQ(outcome.violation, "");
  return outcome;
}

Plan WithLongTasks(size_t tasks) {
  Plan plan;
  plan.batches = {{std::vector<Duration>(tasks, kHour), kHour}};
  plan.down = kHour / 2;
  return plan;
}

TEST(SimulatedSite, SeedsBreakNoRule) {
  for (uint64_t seed = 1; seed <= Rounds(40u); ++seed) {
    EXPECT_EQ(Simulate(DrawPlan(seed)).violation, "") << "seed " << seed;
  }
}

TEST(SimulatedSite, AQuickTaskDoesNotStopTheGrowth) {
  for (const Duration first : {Seconds(0), Seconds(1)}) {
    for (const Duration expected : {Seconds(0), kHour}) {
      Plan plan = WithLongTasks(21);
      plan.batches[0].tasks[0] = first;
      plan.batches[0].expected = expected;
      const Outcome outcome = Checked(plan);
      EXPECT_EQ(outcome.workers, 10u);
      EXPECT_LE(outcome.grown, 2 * (plan.queue_wait + plan.setup) + kMinute);
    }
  }
}

TEST(SimulatedSite, AFleetGrowsForLongTasksWhateverTheirEstimate) {  // R221
  for (const Duration estimate : {Millis(1), kHour, kForEver}) {
    Plan plan = WithLongTasks(20);
    plan.batches[0].expected = Duration{0};
    plan.batches[0].estimate = estimate;
    const Outcome outcome = Checked(plan);
    EXPECT_EQ(outcome.workers, 10u);
    EXPECT_LE(outcome.grown,
              2 * (plan.queue_wait + plan.setup) + (estimate < kHour ? kMinute : Seconds(15)));
  }
}

TEST(SimulatedSite, AnEstimateKeepsAFleetSmallAfterTheLongestTask) {  // R221
  Plan plan;
  plan.batches = {{std::vector<Duration>(6, Seconds(1))}};
  plan.batches[0].tasks[0] = Seconds(35);
  EXPECT_GT(Checked(plan).jobs, 1u);
  plan.batches[0].estimate = Seconds(1);
  EXPECT_EQ(Checked(plan).jobs, 1u);
}

TEST(SimulatedSite, AFreePlaceUnderAQuotaIsUsedWithinTwoLists) {
  for (const uint32_t quota : {1, 4}) {
    Plan plan = FullQuota(quota);
    if (quota > 1) plan.other_job_ends = 40 * kMinute;
    const Outcome outcome = Checked(plan);
    EXPECT_EQ(outcome.workers, quota);
    EXPECT_LE(outcome.quota_unused, kMinute);
  }
}

TEST(SimulatedSite, AJobThatOutlivesItsWorkerMakesRoom) {
  Plan plan;
  plan.has_sidecar = true;
  plan.workers_max = 1;
  plan.idle_time = Seconds(5);
  plan.batches = {{{Seconds(1)}}, {.tasks = {Seconds(1)}, .arrives = Seconds(35)}};
  EXPECT_LE(Checked(plan).done, Seconds(70));
}

TEST(SimulatedSite, AFleetGrowsPastABadNode) {
  for (const NodeKind kind : {NodeKind::kFails, NodeKind::kHangs, NodeKind::kDead}) {
    for (const size_t node : {0, 7}) {
      Plan plan = WithLongTasks(16);
      plan.workers_max = 20;
      plan.nodes[node] = kind;
      const Outcome outcome = Checked(plan);
      EXPECT_GE(outcome.workers, 16u);
      EXPECT_LE(outcome.grown, 7 * kMinute);
    }
  }
}

TEST(SimulatedSite, JobsAvoidABadNodeThatHasRoomForAllOfThem) {
  Plan plan = WithLongTasks(10);
  plan.jobs_per_node = 64;
  plan.heeds_avoid = true;
  plan.nodes[0] = NodeKind::kFails;
  const Outcome outcome = Checked(plan);
  EXPECT_EQ(outcome.workers, 10u);
  EXPECT_LE(outcome.grown, 5 * kMinute);
}

TEST(SimulatedSite, JobsAvoidANodeThatKillsItsWorkers) {
  for (const uint32_t workers : {1, 10}) {
    Plan plan = WithLongTasks(20);
    plan.workers_max = workers;
    plan.nodes[0] = NodeKind::kKills;
    plan.heeds_avoid = true;
    EXPECT_LE(Checked(plan).jobs, workers + 2);
  }
}

TEST(SimulatedSite, TheOnlyJobIsReplacedIfItsNodeHangs) {
  for (const NodeKind kind : {NodeKind::kHangs, NodeKind::kDead}) {
    Plan plan = WithLongTasks(1);
    plan.workers_max = 1;
    plan.heeds_avoid = true;
    plan.nodes[0] = kind;
    plan.down = kHour;
    EXPECT_EQ(Checked(plan).workers, 1u);
  }
}

TEST(SimulatedSite, ASetupMayTakeAnHour) {
  Plan plan = WithLongTasks(1);
  plan.workers_max = 1;
  plan.setup = kHour;
  plan.down = 3 * kHour;
  const Outcome outcome = Checked(plan);
  EXPECT_EQ(outcome.jobs, 1u);
  EXPECT_LT(outcome.done, plan.down);
}

TEST(SimulatedSite, AFleetWaitsInTheQueueTwice) {
  Plan plan = LongQueue();
  plan.down = 2 * kHour + 5 * kMinute;
  const Outcome outcome = Checked(plan);
  EXPECT_EQ(outcome.workers, 100u);
  EXPECT_EQ(outcome.jobs, 100u);
}

TEST(SimulatedSite, ABrokenSiteGetsFewRequests) {
  Plan plan = BrokenSite(NodeKind::kFails, Seconds(5));
  plan.nodes.resize(10);
  EXPECT_LE(Checked(plan).jobs, 29u);
  plan.quota = 0;
  EXPECT_LE(Checked(plan).refusals, 29u);
}

TEST(SimulatedSite, JobsThatDieAfterTheirWorkersHaveJoinedCausePauses) {
  const Plan plan = BrokenSite(NodeKind::kKills, Seconds(5));
  // The first loss of all workers may be a single crash, so a second round follows.
  EXPECT_LE(Checked(plan).jobs, 2 * plan.workers_max + 29);
}

}  // namespace
}  // namespace fanmill::site
