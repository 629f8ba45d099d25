// A stalled server or a restarted door only delays a batch.
#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "tests/sim/cluster.h"
#include "tests/sim/roles.h"

namespace fanmill::sim {
namespace {

// With `no_rerun`, each task that the cluster gives up shows in the results.
Coverage LosesNoTaskInAStallOf(HostId server) {
  Scenario run;
  run.plan.workers.resize(3);
  for (WorkerPlan& worker : run.plan.workers) worker.slots = 2;
  BatchPlan& batch = run.plan.batches.emplace_back();
  batch.tasks = 400;
  batch.run_min = Millis(20);
  batch.run_max = Millis(200);
  batch.no_rerun = true;
  Coverage met;
  for (run.seed = 1; run.seed <= 40; ++run.seed) {
    SCOPED_TRACE(run.seed);
    run.faults = {};
    run.faults.slow_disk = true;
    run.faults.slow_per_message = run.seed % 2 == 0 ? 0 : 50'000;
    run.faults.Add({Incident::kPause, server, Seconds(6), Seconds(static_cast<int64_t>(run.seed))});
    run.faults.until += Seconds(10);
    const Outcome outcome = Simulate(run);
    for (const std::string& failure : outcome.failures) ADD_FAILURE() << failure;
    EXPECT_EQ(outcome.coverage.Of("fault.pause"), 1u);
    EXPECT_EQ(outcome.coverage.Of("seen.lost_without_rerun"), 0u);
    met.Merge(outcome.coverage);
  }
  return met;
}

TEST(Stall, OfTheVentilatorLosesNoTask) {  // R276
  EXPECT_GT(LosesNoTaskInAStallOf(kVentilatorHost).Of("node.R276"), 0u);
}

TEST(Stall, OfTheSinkLosesNoTask) { LosesNoTaskInAStallOf(kSinkHost); }

TEST(Stall, OfTheControllerLosesNoTask) { LosesNoTaskInAStallOf(kControllerHost); }

TEST(Stall, OfTheDoorLosesNoRunningTask) {  // R20
  Scenario run;
  run.plan.workers.emplace_back().slots = 2;
  BatchPlan& batch = run.plan.batches.emplace_back();
  batch.tasks = 2;
  batch.run_min = batch.run_max = Seconds(30);
  batch.no_rerun = true;
  for (run.seed = 1; run.seed <= 40; ++run.seed) {
    SCOPED_TRACE(run.seed);
    run.faults = {};
    run.faults.Add({Incident::kSever, kFirstWorkerHost,
                    Seconds(4) + Millis(110) * static_cast<int64_t>(run.seed)});
    const Outcome outcome = Simulate(run);
    for (const std::string& failure : outcome.failures) ADD_FAILURE() << failure;
    EXPECT_EQ(outcome.coverage.Of("fault.severed_all"), 1u);
    EXPECT_EQ(outcome.coverage.Of("node.R50"), 0u);
    EXPECT_EQ(outcome.coverage.Of("seen.lost_without_rerun"), 0u);
  }
}

// Returns the number of tasks that have started twice.
uint64_t CopiesAfterRestartsOfTheDoor(bool workers_have_tickets) {
  Scenario run;
  run.plan.workers_have_tickets = workers_have_tickets;
  run.plan.workers.resize(3);
  for (WorkerPlan& worker : run.plan.workers) worker.slots = 2;
  BatchPlan& batch = run.plan.batches.emplace_back();
  batch.tasks = 400;
  batch.run_min = Millis(20);
  batch.run_max = Millis(400);
  uint64_t copies = 0;
  for (run.seed = 1; run.seed <= 40; ++run.seed) {
    SCOPED_TRACE(run.seed);
    run.faults = {};
    for (HostId worker = 0; worker < 3; ++worker) {
      run.faults.Add({Incident::kSever, kFirstWorkerHost + worker,
                      Seconds(4) + Millis(110) * static_cast<int64_t>(run.seed)});
    }
    const Outcome outcome = Simulate(run);
    for (const std::string& failure : outcome.failures) ADD_FAILURE() << failure;
    copies += outcome.coverage.Of("seen.started_again");
  }
  return copies;
}

TEST(Stall, OfTheDoorRepeatsNoTask) {  // R51
  EXPECT_EQ(CopiesAfterRestartsOfTheDoor(/*workers_have_tickets=*/true), 0u);
  EXPECT_GT(CopiesAfterRestartsOfTheDoor(/*workers_have_tickets=*/false), 0u);
}

}  // namespace
}  // namespace fanmill::sim
