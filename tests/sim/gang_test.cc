// Gangs in a whole cluster. The first three tests are the ways in which an array hangs if its tasks
// wait for each other. The checker fails each run in which a batch never ends.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/sim/gang_plan.h"
#include "tests/sim/roles.h"

namespace fanmill::sim {
namespace {

constexpr uint64_t kSeeds = 5;

// Returns the coverage of several runs, in each of which all checks must hold.
Coverage Holds(const ClusterPlan& plan, const std::vector<Incident>& incidents = {}) {
  Scenario run;
  run.plan = plan;
  for (const Incident& incident : incidents) run.faults.Add(incident);
  Coverage met;
  for (run.seed = 1; run.seed <= kSeeds; ++run.seed) {
    const Outcome outcome = Simulate(run);
    EXPECT_EQ(outcome.failures, std::vector<std::string>()) << "seed " << run.seed;
    met.Merge(outcome.coverage);
  }
  return met;
}

// Long tasks free the hosts one by one, so that each gang could get some of them.
TEST(Gang, TwoGangsNeverHoldAPartOfTheHostsEach) {  // R287
  ClusterPlan plan = EqualHosts(3, 1);
  for (const int seconds : {2, 4, 6}) AddTasks(plan, 1, Seconds(seconds));
  for (const char* owner : {"a", "b"}) {
    BatchPlan& gang = AddGang(plan, 3, Seconds(1));
    gang.owner = owner;
    gang.opens += Seconds(1);
  }
  EXPECT_EQ(Holds(plan).Of("seen.gang_had_to_succeed"), 2 * kSeeds);
}

TEST(Gang, GetsAllItsHostsWithinFiveTaskLengthsBesideAStream) {  // R287
  for (const uint32_t cpus : {1U, 4U}) {
    ClusterPlan plan = EqualHosts(3, 4);
    BatchPlan& stream = AddTasks(plan, 400, Millis(700));
    stream.run_max = Seconds(1);
    stream.owner = "other";
    BatchPlan& gang = AddGang(plan, 3, Seconds(1));
    gang.needs.set_cpus(cpus);
    gang.opens += Seconds(5);
    gang.starts_within = Seconds(5);
    EXPECT_EQ(Holds(plan).Of("seen.part_started"), 3 * kSeeds);
  }
}

TEST(Gang, FailsWithoutAnyStartIfOneHostLacksTheProgram) {  // R285, R286
  ClusterPlan plan = EqualHosts(3, 2);
  AddGang(plan, 3, Seconds(1)).lacking = 0b100;
  const Coverage met = Holds(plan);
  EXPECT_EQ(met.Of("seen.final_not_started"), kSeeds);
  EXPECT_EQ(met.Of("seen.part_started"), 0U);
  EXPECT_EQ(met.Of("node.R114"), 0U);
}

TEST(Gang, StartsWithinASecondOnIdleHosts) {  // R284
  ClusterPlan plan = EqualHosts(64, 1);
  AddGang(plan, 64, Millis(10)).starts_within = Seconds(1);
  EXPECT_EQ(Holds(plan).Of("seen.part_started"), 64 * kSeeds);
}

TEST(Gang, AStreamUsesAnEmptyHostWhileALongTaskKeepsTheGangOffAnother) {  // R198, R287
  ClusterPlan plan = EqualHosts(2, 1);
  AddTasks(plan, 1, Seconds(100));
  BatchPlan& gang = AddGang(plan, 2, Seconds(1));
  gang.opens += Seconds(1);
  gang.starts_within = Seconds(101);
  BatchPlan& stream = AddTasks(plan, 400, Millis(300));
  stream.opens += Seconds(2);
  stream.costs = true;
  EXPECT_GT(Holds(plan).Of("node.R198"), 250 * kSeeds);
}

// The gang keeps the second host, and waits for the caller on the first one.
TEST(Gang, ACalleeBorrowsTheOnlyHostThatSuitsIt) {  // R198, R287
  for (const uint32_t parts : {0U, 1U}) {
    ClusterPlan plan = EqualHosts(2, 1);
    AddTasks(plan, 1, Millis(10)).needs.add_on()->add_any(HostNameOf(0));
    AddGang(plan, 2, Seconds(1)).opens += Seconds(1);
    BatchPlan& callee = parts == 0 ? AddTasks(plan, 1, Seconds(30)) : AddGang(plan, 1, Seconds(30));
    callee.caller = 0;
    callee.costs = parts == 0;
    callee.opens += Seconds(2);
    EXPECT_EQ(Holds(plan).Of("seen.part_started"), (2 + parts) * kSeeds);
  }
}

TEST(Gang, ACalleeGathersBesideAStreamWhileAWideBatchWaitsForItsCaller) {  // R287
  for (const bool is_gang : {false, true}) {
    ClusterPlan plan = EqualHosts(3, 4);
    AddTasks(plan, 1, Millis(10)).needs.add_on()->add_any(HostNameOf(0));
    AddTasks(plan, 1'000, Millis(700)).run_max = Seconds(1);
    BatchPlan& wide = is_gang ? AddGang(plan, 3, Seconds(1)) : AddTasks(plan, 1, Seconds(1));
    if (!is_gang) wide.needs.add_on()->add_any(HostNameOf(0));
    wide.needs.set_cpus(4);
    wide.opens += Seconds(1);
    BatchPlan& callee = AddGang(plan, 3, Seconds(1));
    callee.caller = 0;
    callee.opens += Seconds(10);
    callee.starts_within = Seconds(5);
    EXPECT_EQ(Holds(plan).Of("node.gang_gathers_as_callee") > 0, is_gang);
  }
}

TEST(Gang, AGangOnOtherHostsNeedNotWaitForTheOneThatGathers) {  // R287
  ClusterPlan plan = EqualHosts(4, 1);
  for (WorkerPlan& worker : plan.workers) worker.resources.tags = {worker.machine < 2 ? "a" : "b"};
  AddTasks(plan, 1, Seconds(100)).needs.add_on()->add_any("a");
  for (const char* tag : {"a", "b"}) {
    BatchPlan& gang = AddGang(plan, 2, Seconds(1));
    gang.needs.add_on()->add_any(tag);
    gang.opens += Seconds(gang.index);
  }
  plan.batches.back().starts_within = Seconds(1);
  EXPECT_EQ(Holds(plan).Of("seen.gang_had_to_succeed"), 2 * kSeeds);
}

TEST(Gang, TheDeathOfOneWorkerStopsTheOtherParts) {  // R286
  ClusterPlan plan = EqualHosts(3, 1);
  AddGang(plan, 3, Seconds(1'000));
  const Coverage met = Holds(plan, {{Incident::kCrash, kFirstWorkerHost + 1, Seconds(8)}});
  EXPECT_EQ(met.Of("seen.lost_without_rerun"), kSeeds);
  EXPECT_EQ(met.Of("seen.end_of_failed_gang"), 2 * kSeeds);
}

TEST(Gang, RunsOnThroughARestartOfTheVentilatorWhileAnotherOneGathers) {  // R284
  ClusterPlan plan = EqualHosts(3, 1);
  AddGang(plan, 2, Seconds(20));
  AddGang(plan, 3, Seconds(1)).opens += Seconds(1);
  const Coverage met = Holds(plan, {{Incident::kCrash, kVentilatorHost, Seconds(8)}});
  EXPECT_EQ(met.Of("seen.part_started"), 5 * kSeeds);
  EXPECT_EQ(met.Of("seen.halted"), 0U);
}

TEST(Gang, APauseLetsAGangFinishThatStillFetchesItsFiles) {  // R286
  ClusterPlan plan = EqualHosts(2, 1);
  BatchPlan& gang = AddGang(plan, 2, Seconds(1));
  gang.fetch_max = Seconds(20);
  gang.steps = {{Seconds(1), v1::SteerBatch::PAUSE}};
  EXPECT_EQ(Holds(plan).Of("seen.gang_had_to_succeed"), kSeeds);
}

TEST(Gang, TheCancelOfOnePartCancelsAll) {  // R286
  ClusterPlan plan = EqualHosts(3, 1);
  SteerStep& step = AddGang(plan, 3, Seconds(1'000)).steps.emplace_back();
  step = {Seconds(2), v1::SteerBatch::CANCEL_TASKS};
  step.tasks.Add(1);
  EXPECT_EQ(Holds(plan).Of("seen.cancelled"), kSeeds);
}

}  // namespace
}  // namespace fanmill::sim
