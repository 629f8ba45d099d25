// The replay of a batch, against a second batch in which the change is real.
#include "monitor/page/replay.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "tests/page/made_batch.h"

namespace fanmill::page {
namespace {

double ElapsedOf(const Plan& plan) {
  return InSeconds(MakeBatch(plan).report.summary().elapsed_us());
}

double ReplayOf(const Plan& plan, Change change) {
  const PageFacts facts = MakeBatch(plan);
  return Replay(BatchView(facts), change).value_or(-1);
}

// The parameter is the number of tasks: with 20,000 the replay has only the totals.
class ReplayTest : public testing::TestWithParam<uint64_t> {
 protected:
  void SetUp() override {
    plan_.tasks = GetParam();
    plan_.run_us = plan_.cost_us;
    plan_.exit_code = [](uint64_t task) { return task % 10 == 3; };
    plan_.retry_follows = true;
    changed_ = plan_;
  }
  void ExpectPrediction(Change change, double error) {
    const double elapsed_s = ElapsedOf(changed_);
    EXPECT_NEAR(ReplayOf(plan_, change), elapsed_s, error * elapsed_s);
  }

  Plan plan_ = EventfulPlan();
  Plan changed_;
};

INSTANTIATE_TEST_SUITE_P(Tasks, ReplayTest, testing::Values(4000, 20'000));

TEST_P(ReplayTest, WithoutAChangeTakesTheMeasuredTime) { ExpectPrediction(Change::kNone, 0.01); }

TEST_P(ReplayTest, PredictsTwiceTheSlots) {
  changed_.slots *= 2;
  ExpectPrediction(Change::kTwiceTheSlots, 0.05);
}

TEST_P(ReplayTest, PredictsAnEvenWorker) {
  changed_.first_worker_slowness = 1;
  ExpectPrediction(Change::kEvenWorkers, 0.05);
}

TEST_P(ReplayTest, PredictsAWorkerThatStays) {
  changed_.last_worker_dies_us = 0;
  ExpectPrediction(Change::kWorkersStay, 0.05);
}

TEST_P(ReplayTest, PredictsFailuresThatTakeNoTime) {
  changed_.run_us = [this](uint64_t task) {
    return plan_.exit_code(task) != 0 ? 0 : plan_.run_us(task);
  };
  ExpectPrediction(Change::kNoFailures, 0.05);
}

TEST_P(ReplayTest, PredictsThatTheLongestTaskStartsFirst) {
  plan_ = {};
  plan_.tasks = GetParam();
  changed_ = plan_;
  const uint64_t long_us = GetParam() * 20'000;
  plan_.run_us = [&](uint64_t task) { return task + 1 == GetParam() ? long_us : 100'000; };
  changed_.run_us = [&](uint64_t task) { return task == 0 ? long_us : 100'000; };
  ExpectPrediction(Change::kLongestFirst, 0.01);
}

TEST(Replay, DoesNotRunTwoAttemptsOfOneTaskAtOnce) {
  Plan plan;
  plan.tasks = plan.workers = plan.slots = 1;
  plan.exit_code = [](uint64_t) { return 1; };
  EXPECT_NEAR(ReplayOf(plan, Change::kTwiceTheSlots), 0.2, 0.001);
}

TEST(Replay, StartsARetryInTheTailAfterThePreviousAttemptAndItsDelay) {
  Plan plan;
  plan.tasks = 60;
  plan.run_us = [](uint64_t task) { return task == 59 ? 1'000'000 : 400'000; };
  plan.exit_code = [](uint64_t task) { return task == 59; };
  PageFacts facts = MakeBatch(plan);
  pb::Attempt& retry = *facts.details.mutable_attempts(60);
  retry.set_start_us(facts.details.attempts(59).start_us() + 1'500'000);
  facts.report.mutable_summary()->set_elapsed_us(retry.start_us() + retry.run_us());
  const BatchView batch(facts);
  EXPECT_NEAR(Replay(batch, Change::kNone).value_or(0), 5.6 + 2.5, 0.01);
  EXPECT_NEAR(Replay(batch, Change::kTwiceTheSlots).value_or(0), 2.8 + 2.5, 0.01);
  EXPECT_NEAR(Replay(batch, Change::kNoFailures).value_or(0), 6, 0.01);
  EXPECT_LT(Replay(batch, Change::kLongestFirst).value_or(99), 6.7);
  EXPECT_EQ(Estimates(batch).size(), 3u);
}

TEST(Replay, DropsTheTailOfAFailedTaskFromTheTotals) {
  Plan plan;
  plan.tasks = 10'200;
  plan.slots = 4;
  plan.run_us = [](uint64_t task) { return task == 10'199 ? 8'000'000 : 4000; };
  plan.exit_code = [](uint64_t task) { return task == 10'199; };
  EXPECT_NEAR(ReplayOf(plan, Change::kNoFailures), 10'200 * 0.0042 / 8, 0.05);
}

TEST(Replay, GivesNoEstimatesIfItCannotReproduceTheBatch) {
  PageFacts facts = MakeBatch({});
  EXPECT_EQ(Estimates(BatchView(facts)).size(), 2u);
  pb::Attempt& last = *facts.details.mutable_attempts()->rbegin();
  last.set_start_us(last.start_us() + 10'000'000);
  facts.report.mutable_summary()->set_elapsed_us(last.start_us() + last.run_us());
  EXPECT_EQ(Estimates(BatchView(facts)).size(), 0u);
}

TEST(Replay, HasNoResultIfAllWorkersLeaveTooEarly) {
  Plan plan;
  plan.tasks = 20'000;
  PageFacts facts = MakeBatch(plan);
  for (pb::WorkerReport& worker : *facts.report.mutable_workers()) worker.set_gone_us(1000);
  EXPECT_FALSE(Replay(BatchView(facts), Change::kNone).has_value());
}

}  // namespace
}  // namespace fanmill::page
