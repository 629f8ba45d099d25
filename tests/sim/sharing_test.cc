// Scenarios in which batches share a cluster, and tests of the checks that guard them.
#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <string>

#include "tests/sim/checker.h"
#include "tests/sim/cluster.h"
#include "tests/sim/grant_checker.h"

namespace fanmill::sim {
namespace {

// Returns two workers with four slots, 1,000 bytes and one GPU each, and batches without needs.
ClusterPlan SharedPlan(uint32_t batches, uint64_t tasks) {
  ClusterPlan plan;
  plan.workers.resize(2);
  for (WorkerPlan& worker : plan.workers) {
    worker.slots = 4;
    worker.resources = {1000, {{"gpu", {"0"}}}, {}};
  }
  for (uint32_t index = 0; index < batches; ++index) {
    BatchPlan& batch = plan.batches.emplace_back();
    batch.index = index;
    batch.seed = 7 + index;
    batch.tasks = tasks;
    batch.run_min = Millis(20);
    batch.run_max = Millis(200);
  }
  return plan;
}

// Runs the plan with several seeds, while every kind of process crashes.
Coverage HoldsThroughCrashes(const ClusterPlan& plan) {
  Scenario run;
  run.plan = plan;
  run.faults.until = Instant{} + Seconds(10);
  run.faults.crash_controller = run.faults.crash_ventilator = true;
  run.faults.crash_sink = run.faults.crash_workers = true;
  run.faults.crash_per_send = 3'000;
  Coverage met;
  for (run.seed = 1; run.seed <= 8; ++run.seed) {
    const Outcome outcome = Simulate(run);
    for (const std::string& failure : outcome.failures)
      ADD_FAILURE() << run.seed << ": " << failure;
    met.Merge(outcome.coverage);
  }
  for (const std::string role : {"controller", "ventilator", "sink", "worker"}) {
    EXPECT_GT(met.Of("fault.crash." + role), 0u) << role;
  }
  return met;
}

TEST(SharedCluster, KeepsToASharedLimitThroughCrashes) {  // R163
  ClusterPlan plan = SharedPlan(2, 50);
  for (BatchPlan& batch : plan.batches) {
    batch.max_running = 3;
    batch.limit_of = UINT32_MAX;
  }
  EXPECT_GT(HoldsThroughCrashes(plan).Of("seen.at_max_running"), 100u);
}

TEST(SharedCluster, KeepsToMaxRunningThroughCrashes) {  // R163
  ClusterPlan plan = SharedPlan(2, 100);
  plan.batches[0].max_running = 3;
  EXPECT_GT(HoldsThroughCrashes(plan).Of("seen.at_max_running"), 100u);
}

TEST(SharedCluster, GivesOnlyGreedyTasksMoreMemory) {  // R167
  ClusterPlan plan = SharedPlan(1, 100);
  plan.batches[0].needs.set_memory_bytes(250);
  plan.batches[0].needs.set_memory_max_bytes(1000);
  plan.batches[0].greedy_percent = 30;
  Coverage met;
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE(seed);
    plan.batches[0].seed = seed;
    met.Merge(HoldsThroughCrashes(plan));
  }
  EXPECT_GT(met.Of("seen.ok_with_more_memory"), 0u);
  EXPECT_GT(met.Of("seen.final_out_of_memory"), 0u);
}

TEST(SharedCluster, TriesTheSizeOfTheLargestWorker) {  // R167
  ClusterPlan plan = SharedPlan(1, 100);
  plan.batches[0].needs.set_memory_bytes(200);
  plan.batches[0].needs.set_memory_max_bytes(3200);
  plan.batches[0].greedy_percent = 30;
  EXPECT_GT(HoldsThroughCrashes(plan).Of("seen.ok_with_more_memory"), 0u);
}

TEST(SharedCluster, GivesMoreMemoryToTasksThatKillTheirJobs) {  // R218
  ClusterPlan plan = SharedPlan(1, 100);
  for (WorkerPlan& worker : plan.workers) worker.has_job_id = true;
  plan.batches[0].needs.set_memory_bytes(200);
  plan.batches[0].needs.set_memory_max_bytes(1000);
  plan.batches[0].greedy_percent = 5;
  plan.batches[0].greed_kills_job = true;
  const Coverage met = HoldsThroughCrashes(plan);
  EXPECT_GT(met.Of("seen.ok_with_more_memory"), 0u);
  EXPECT_EQ(met.Of("seen.quarantine"), 0u);
}

TEST(SharedCluster, LendsReservedRoomThroughCrashes) {  // R198
  ClusterPlan plan = SharedPlan(4, 100);
  plan.workers.resize(1);
  plan.batches[0].tasks = plan.batches[1].tasks = 1;
  plan.batches[0].run_min = plan.batches[0].run_max = Seconds(20);
  plan.batches[1].needs.set_cpus(4);
  plan.batches[1].opens = Seconds(4);
  plan.batches[3].no_rerun = true;
  EXPECT_GT(HoldsThroughCrashes(plan).Of("node.R198"), 100u);
}

// These failures once set the host aside, and each further task then waited for up to a minute.
TEST(SharedCluster, KeepsUsingTheOnlyLargeHostWhenTasksOutgrowItToo) {  // R116, R167
  Scenario run;
  run.plan = SharedPlan(1, 60);
  run.plan.workers[1].machine = 1;
  run.plan.workers[1].resources.memory_bytes = 400;
  BatchPlan& batch = run.plan.batches[0];
  batch.needs.set_memory_bytes(400);
  batch.needs.set_memory_max_bytes(700);
  batch.greedy_percent = 30;
  batch.retries = 1;
  const Outcome outcome = Simulate(run);
  EXPECT_TRUE(outcome.failures.empty());
  EXPECT_GT(outcome.coverage.Of("seen.final_out_of_memory"), 10u);
  EXPECT_LT(outcome.ended, Instant{} + Seconds(30));
}

// Returns one worker with the GPUs 0 to 3, and a batch whose tasks fail with the GPU 1.
ClusterPlan BrokenGpuPlan(uint32_t needed, uint32_t retries) {
  ClusterPlan plan = SharedPlan(1, 100);
  plan.workers.resize(1);
  plan.workers[0].resources.items["gpu"] = {"0", "1", "2", "3"};
  BatchPlan& batch = plan.batches[0];
  batch.needs.add_items()->set_name("gpu");
  batch.needs.mutable_items(0)->set_count(needed);
  batch.flaky_percent = 100;
  batch.broken_gpu = "1";
  batch.retries = retries;
  return plan;
}

Coverage EndsSoon(const ClusterPlan& plan) {
  Scenario run;
  run.plan = plan;
  const Outcome outcome = Simulate(run);
  for (const std::string& failure : outcome.failures) ADD_FAILURE() << failure;
  EXPECT_LT(outcome.ended, Instant{} + Seconds(50));
  return outcome.coverage;
}

TEST(BrokenGpu, FailsNoTaskThatHasARetry) {  // R201
  for (const uint32_t needed : {1, 2}) {
    const Coverage met = EndsSoon(BrokenGpuPlan(needed, 1));
    EXPECT_EQ(met.Of("seen.final_failed"), 0u);
    EXPECT_GT(met.Of("seen.retry_with_other_gpu"), 0u);
  }
}

TEST(BrokenGpu, FailsFewTasksWithoutRetries) {  // R202
  for (const uint32_t needed : {1, 2, 3}) {
    ClusterPlan plan = BrokenGpuPlan(needed, 0);
    plan.batches[0].no_rerun = needed == 2;
    EXPECT_LE(EndsSoon(plan).Of("seen.failed_beside_broken_gpu"), 10u) << needed;
  }
}

TEST(BrokenGpu, IsAvoidedByShares) {  // R240
  for (const uint32_t retries : {0, 1}) {
    ClusterPlan plan = BrokenGpuPlan(1, retries);
    plan.workers[0].slots = 16;
    plan.batches[0].tasks = 400;
    plan.batches[0].needs.mutable_items(0)->set_shares(4);
    const Coverage met = EndsSoon(plan);
    EXPECT_LE(met.Of("seen.final_failed"), retries == 0 ? 12u : 0u);
    EXPECT_GT(met.Of("seen.full_team"), 300u);
  }
}

TEST(BrokenGpu, IsAvoidedIfEachWorkerHasOne) {  // R115, R201
  for (const uint32_t machine : {0, 1}) {
    ClusterPlan plan = BrokenGpuPlan(1, 1);
    plan.workers.push_back(plan.workers[0]);
    plan.workers[0].resources.items["gpu"] = {"0"};
    plan.workers[1].resources.items["gpu"] = {"1"};
    plan.workers[1].machine = machine;
    EXPECT_EQ(EndsSoon(plan).Of("seen.final_failed"), 0u);
  }
}

TEST(BrokenGpu, DelaysNoBatchWhoseTasksFailEverywhere) {  // R201, R202
  for (const uint32_t needed : {1, 2, 3, 4}) {
    ClusterPlan plan = BrokenGpuPlan(needed, 2);
    plan.workers.push_back(plan.workers[0]);
    plan.workers[1].machine = 1;
    plan.batches[0].tasks = 30;
    plan.batches[0].fails_percent = 100;
    EXPECT_EQ(EndsSoon(plan).Of("seen.failed_beside_broken_gpu"), 90u);
  }
}

TEST(BrokenGpu, LosesNoTaskThroughCrashes) {  // R201
  EXPECT_GT(HoldsThroughCrashes(BrokenGpuPlan(1, 2)).Of("node.R201"), 0u);
}

TEST(SharedCluster, CancelsTheChainBehindAFailedBatch) {  // R169
  ClusterPlan plan = SharedPlan(4, 100);
  plan.batches[0].fails_percent = 10;
  plan.batches[1].after = {0};
  plan.batches[2].after = {1};
  plan.batches[3].after_any = {2};
  const Coverage met = HoldsThroughCrashes(plan);
  EXPECT_EQ(met.Of("seen.cancelled_after_failure"), met.Of("seen.done"));
  EXPECT_GT(met.Of("seen.start_after_any"), 0u);
}

TEST(SharedCluster, RunsAPipelineOfThreeStagesThroughANarrowQueue) {  // R170, R173
  ClusterPlan plan = SharedPlan(3, 60);
  plan.line_width = 1;
  plan.batches[0].fails_percent = 10;
  plan.batches[1].after_each = 0;
  plan.batches[2].after_each = 1;
  const Coverage met = HoldsThroughCrashes(plan);
  EXPECT_GT(met.Of("seen.start_after_each"), 0u);
  EXPECT_GT(met.Of("seen.cancelled_after_each"), 0u);
}

TEST(SharedCluster, ReleasesNoFollowerBesideACopyThroughCutsAndRestarts) {  // R193
  Scenario run;
  run.plan = SharedPlan(2, 6);
  run.plan.workers.resize(3, run.plan.workers[0]);
  run.plan.batches[0].run_min = Seconds(8);
  run.plan.batches[0].run_max = Seconds(16);
  run.plan.batches[1].after_each = 0;
  run.faults.until = Instant{} + Seconds(25);
  run.faults.cuts = true;
  run.faults.crash_per_send = 4'000;
  Coverage met;
  for (run.seed = 1; run.seed <= 20; ++run.seed) {
    run.faults.crash_ventilator = run.seed % 2 == 0;
    const Outcome outcome = Simulate(run);
    EXPECT_TRUE(outcome.failures.empty()) << run.seed << ": " << outcome.failures[0];
    met.Merge(outcome.coverage);
  }
  EXPECT_GT(met.Of("node.R193"), 0u);
  EXPECT_GT(met.Of("fault.crash.ventilator"), 0u);
}

class SharingChecks : public testing::Test {
 protected:
  SharingChecks() {
    for (uint32_t index = 0; index < 2; ++index) {
      grants_.OnWorker(index + 1, index);
      checker_.OnBatchIs(index + 1, index);
      checker_.OnStartDurable(index + 1);
    }
  }
  // Starts two tasks of the first batch on the first worker, and returns the first failure.
  std::string StartTwo(const std::shared_ptr<const Grant>& grant) {
    for (uint32_t slot = 0; slot < 2; ++slot) grants_.OnStart({1, slot}, first_, slot, grant);
    return Failure();
  }
  std::string Failure() { return checker_.failures().empty() ? "" : checker_.failures().front(); }

  ClusterPlan plan_ = SharedPlan(2, 3);
  BatchPlan& first_ = plan_.batches[0];
  BatchPlan& second_ = plan_.batches[1];
  Scheduler scheduler_;
  Coverage coverage_;
  Checker checker_{plan_, coverage_};
  GrantChecker grants_{scheduler_, plan_, checker_, coverage_};
};

TEST_F(SharingChecks, FailTooManyCpus) {
  first_.needs.set_cpus(3);
  EXPECT_EQ(StartTwo(std::make_shared<Grant>(Grant{3, 0, {}})),
            "plan 0: task 1 started, but its worker has too few CPUs");
}

TEST_F(SharingChecks, FailTooMuchMemory) {
  first_.needs.set_memory_bytes(501);
  EXPECT_EQ(StartTwo(std::make_shared<Grant>(Grant{0, 501, {}})),
            "plan 0: task 1 started, but its worker has too little memory");
}

TEST_F(SharingChecks, FailARetryWithTheSameGpu) {
  plan_ = BrokenGpuPlan(1, 1);
  const auto grant = std::make_shared<Grant>(Grant{0, 0, {{"gpu", {"1"}}}});
  grants_.OnFailure(1, plan_.batches[0], 0, *grant);
  grants_.OnStart({1, 0}, plan_.batches[0], 0, grant);
  EXPECT_EQ(Failure(),
            "plan 0: task 0 started, but it has failed with this GPU, and others are sound");
}

TEST_F(SharingChecks, FailAnItemInTwoTasks) {
  first_.needs.add_items()->set_name("gpu");
  first_.needs.mutable_items(0)->set_count(1);
  EXPECT_EQ(StartTwo(std::make_shared<Grant>(Grant{0, 0, {{"gpu", {"0"}}}})),
            "plan 0: task 1 started, but another task has its item");
}

TEST_F(SharingChecks, FailAThirdHalfOfAnItem) {
  first_.needs.add_items()->set_name("gpu");
  first_.needs.mutable_items(0)->set_count(1);
  first_.needs.mutable_items(0)->set_shares(2);
  const auto grant = std::make_shared<Grant>(Grant{0, 0, {{"gpu", {"0"}}}});
  EXPECT_EQ(StartTwo(grant), "");
  grants_.OnStart({1, 2}, first_, 2, grant);
  EXPECT_EQ(Failure(), "plan 0: task 2 started, but another task has its item");
}

TEST_F(SharingChecks, FailACpuInTwoPinnedTasks) {
  first_.needs.set_pin(true);
  EXPECT_EQ(StartTwo(std::make_shared<Grant>(Grant{0, 0, {}, {}, {0}})),
            "plan 0: task 1 started, but another task is pinned to its CPU");
}

TEST_F(SharingChecks, FailAStreamThatEndsBeforeAnotherBatchHasRun) {
  first_.is_stream = true;
  first_.tasks = 2;
  EXPECT_EQ(StartTwo(nullptr), "plan 0: task 1 started, but another batch has had no turn");
}

TEST_F(SharingChecks, FailAWrongWorker) {
  first_.needs.add_not_on(WorkerNameOf(0));
  EXPECT_EQ(StartTwo(nullptr), "plan 0: task 0 started, but its worker has a tag of --not-on");
}

TEST_F(SharingChecks, FailTooManyRunningTasksUnlessAWorkerWasCutOff) {
  first_.max_running = 1;
  coverage_.Count("fault.crash.ventilator");
  EXPECT_EQ(StartTwo(nullptr), "plan 0: task 1 started, but its batch is above --max-running");
  coverage_.Count("fault.cut_off");
  grants_.OnStart({2, 0}, first_, 2, nullptr);
  EXPECT_EQ(checker_.failures().size(), 1u);
}

TEST_F(SharingChecks, FailAStartBeforeTheEarlierBatchHasSucceeded) {
  second_.after = {0};
  checker_.OnTaskStarts(1, 2, 1, 0);
  EXPECT_EQ(Failure(), "plan 1: task 0 started before a batch of --after had succeeded");
}

TEST_F(SharingChecks, FailAStartBeforeTheTaskWithTheSameNumberHasSucceeded) {
  second_.after_each = 0;
  second_.numbers.Add(2, 5);
  checker_.OnTaskSucceeds(0, 1);
  checker_.OnTaskStarts(1, 2, 1, 0);
  checker_.OnTaskStarts(1, 2, 1, 1);
  EXPECT_EQ(Failure(), "plan 1: task 1 started before its task of --after-each had succeeded");
}

}  // namespace
}  // namespace fanmill::sim
