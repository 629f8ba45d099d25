// Scenarios in which outputs and uploads exceed the space of a sink whose disk never grows.
#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/cluster.h"

namespace fanmill::sim {
namespace {

enum class Harm : uint8_t { kNone, kSinkCrashes, kAll };

class SmallSink : public testing::TestWithParam<Harm> {
 protected:
  SmallSink() {
    plan_.workers.resize(3);
    plan_.sink_disk = 12 << 20;
    plan_.sink_stays_small = true;
  }

  BatchPlan& AddBatch(uint64_t tasks, uint64_t output_bytes) {
    BatchPlan& batch = plan_.batches.emplace_back();
    batch.index = static_cast<uint32_t>(plan_.batches.size() - 1);
    batch.tasks = tasks;
    batch.run_min = Millis(5);
    batch.run_max = Millis(100);
    batch.output_bytes = output_bytes;
    batch.reports_used = true;
    return batch;
  }

  // Runs the first `count` seeds, and the `rare` ones, each of which meets a rare state.
  Coverage RunSeeds(uint64_t count, std::vector<uint64_t> rare = {}) {
    std::vector<uint64_t> seeds = std::move(rare);
    for (uint64_t seed = 1; seed <= (GetParam() == Harm::kNone ? 1 : count); ++seed)
      seeds.push_back(seed);
    Coverage met;
    for (const uint64_t seed : seeds) {
      const Outcome outcome = Simulate(ScenarioOf(seed));
      if (!outcome.failures.empty())
        ADD_FAILURE() << "seed " << seed << ": " << outcome.failures.front();
      met.Merge(outcome.coverage);
    }
    EXPECT_EQ(met.Of("fault.crash.sink") > 0, GetParam() != Harm::kNone);
    return met;
  }

  ClusterPlan plan_;

 private:
  Scenario ScenarioOf(uint64_t seed) const {
    Random random(seed);
    Scenario run{plan_, {}, seed};
    for (BatchPlan& batch : run.plan.batches) batch.seed = random.Next();
    run.plan.checkpoint_rows = seed % 2 == 0 ? 1 + random.Uniform(64) : 250'000;
    if (GetParam() == Harm::kNone) return run;
    if (GetParam() == Harm::kAll) run.faults = Faults::Draw(random);
    run.faults.until = Instant{} + Seconds(30);
    run.faults.crash_sink = true;
    run.faults.crash_per_write = 5'000;
    return run;
  }
};

TEST_P(SmallSink, LosesNoNewBatchWhenItErasesOldOnes) {  // R68
  plan_.sink_batches_max = 4;
  for (int i = 0; i < 12; ++i) {
    BatchPlan& batch = AddBatch(20, 10);
    batch.opens = Seconds(3) * i;
    batch.prunes = i % 6 != 0;  // After a crash, a batch may count as unread and keep its place.
  }
  EXPECT_GT(RunSeeds(40).Of("node.ends_let_go"), 0u);
}

TEST_P(SmallSink, PassesEachSmallOutputOnce) {  // R189
  plan_.sink_disk = 256 << 10;
  AddBatch(200, 8 << 10);
  const Coverage met = RunSeeds(6, {9});  // Late results fill the sink.
  EXPECT_GT(met.Of("seen.used_result_deleted"), 0u);
  EXPECT_GT(met.Of("node.reader_killed"), 0u);
}

TEST_P(SmallSink, PassesEachLargeOutputOnceAndKeepsThoseOfAnotherReader) {  // R189
  plan_.sink_disk = 2 << 20;
  AddBatch(60, 200 << 10);
  AddBatch(50, 1 << 10).reports_used = false;
  EXPECT_GT(RunSeeds(6, {17}).Of("seen.used_result_deleted"), 0u);  // A socket for outputs dies.
}

TEST_P(SmallSink, PassesTheOutputsOfFailures) {  // R189
  plan_.sink_disk = 512 << 10;
  BatchPlan& batch = AddBatch(30, 100 << 10);
  batch.fails_percent = batch.flaky_percent = 30;
  batch.retries = 1;
  EXPECT_GT(RunSeeds(6).Of("seen.final_failed"), 0u);
}

TEST_P(SmallSink, GivesTheSpaceOfAFailedAttemptToItsRetry) {  // R189
  plan_.sink_disk = 300 << 10;
  BatchPlan& batch = AddBatch(4, 240 << 10);
  batch.flaky_percent = 100;
  batch.retries = 1;
  EXPECT_GT(RunSeeds(4).Of("seen.used_result_deleted"), 0u);
}

TEST_P(SmallSink, KeepsSpaceForTheRetryThatAnOrderedReaderAwaits) {  // R189
  plan_.sink_disk = 512 << 10;
  BatchPlan& batch = AddBatch(150, 8 << 10);
  batch.keeps_order = true;
  batch.run_max = Millis(700);
  batch.flaky_percent = 2;
  batch.retries = 1;
  batch.retry_delay = Seconds(15);
  const Coverage met = RunSeeds(4);
  EXPECT_GT(met.Of("seen.used_result_deleted"), 0u);
  // The batch does not pause while the sink has no contact with the reader.
  EXPECT_TRUE(met.Of("node.reader_stuck") == 0 || GetParam() == Harm::kAll);
}

TEST_P(SmallSink, TakesOutputsInTurnsIfTheyFitOnlyAlone) {  // R188
  BatchPlan& batch = AddBatch(4, 10 << 20);
  batch.min_workers = 3;
  batch.run_max = batch.run_min;
  EXPECT_GT(RunSeeds(6, {67}).Of("node.R188"), 0u);  // Abandoned parts fill the sink.
}

TEST_P(SmallSink, FailsOnlyTheOutputThatCanNeverFit) {  // R188
  AddBatch(12, 2 << 20).huge.Add(4, 6);
  EXPECT_GT(RunSeeds(6, {41}).Of("seen.output_too_large"), 0u);
}

TEST_P(SmallSink, RefusesAnUploadForGoodOnlyIfItCanNeverFit) {  // R188
  AddBatch(100, 300 << 10).run_max = Seconds(1);
  BatchPlan& held = AddBatch(2, 0);
  held.hold = true;
  held.probes_for = Seconds(30);
  const Coverage met = RunSeeds(6);
  for (const std::string answer : {"TAKEN", "FOR_NOW", "TOO_LARGE", "HELD"}) {
    EXPECT_GT(met.Of("node.upload_" + answer), 0u) << answer;
  }
}

TEST_P(SmallSink, PassesAllKindsOfOutputsBesideTheShareOfAnotherOwner) {  // R230, R231
  plan_.has_meddler = true;
  AddBatch(6, 7 << 20).huge.Add(4);
  AddBatch(20, 1 << 10).reports_used = false;
  for (BatchPlan& batch : plan_.batches) batch.sender = batch.owner = "person-" + batch.name();
  plan_.batches.front().is_shared = true;
  EXPECT_GT(RunSeeds(4).Of("node.R231"), 0u);
  plan_.sink_disk = 512 << 10;
  BatchPlan& failing = plan_.batches.front();
  failing.huge.Clear();
  failing.tasks = 30;
  failing.output_bytes = 100 << 10;
  failing.fails_percent = failing.flaky_percent = 30;
  failing.retries = 1;
  EXPECT_GT(RunSeeds(4).Of("node.R231"), 0u);
}

using SlowSmallSink = SmallSink;

TEST_F(SlowSmallSink, CompletesOutputsThatTakeLongerThanATurn) {  // R188
  for (WorkerPlan& worker : plan_.workers) worker.slots = 3;
  plan_.sink_disk = 3 << 20;
  AddBatch(9, 2 << 20).min_workers = 3;
  Scenario run{plan_, {}, 1};
  run.faults.until = Instant{} + Seconds(1500);
  run.faults.results_kib_per_s = 256;
  const Outcome outcome = Simulate(run);
  EXPECT_EQ(outcome.failures, std::vector<std::string>());
  EXPECT_GT(outcome.coverage.Of("node.R188"), 0u);
  EXPECT_LT(outcome.ended, run.faults.until);
}

INSTANTIATE_TEST_SUITE_P(NoFault, SmallSink, testing::Values(Harm::kNone));
INSTANTIATE_TEST_SUITE_P(SinkCrashes, SmallSink, testing::Values(Harm::kSinkCrashes));
INSTANTIATE_TEST_SUITE_P(AllFaults, SmallSink, testing::Values(Harm::kAll));

}  // namespace
}  // namespace fanmill::sim
