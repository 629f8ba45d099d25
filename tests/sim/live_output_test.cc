// Scenarios of exec -u: an ended attempt stays in its slot until its reader has the output. R157
#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "tests/sim/cluster.h"

namespace fanmill::sim {
namespace {

class LiveAttempt : public testing::Test {
 protected:
  static constexpr uint64_t kSeeds = 10;

  LiveAttempt() {
    plan_.workers.resize(3);
    batch_.tasks = 1;
    batch_.run_min = batch_.run_max = Millis(10);
    batch_.is_live = true;
    batch_.steps.resize(1);  // The steerer is the reader.
    batch_.opens = Seconds(5);
  }

  void CancelWhileItRuns() {
    batch_.run_min = batch_.run_max = Seconds(60);
    batch_.cancel_after = Seconds(5);
  }

  Coverage RunSeeds(bool has_faults = false) {
    Coverage met;
    for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
      Random random(seed);
      batch_.seed = random.Next();
      const Outcome outcome = Simulate({plan_, has_faults ? Faults::Draw(random) : Faults(), seed});
      for (const std::string& failure : outcome.failures)
        ADD_FAILURE() << "seed " << seed << ": " << failure;
      met.Merge(outcome.coverage);
    }
    return met;
  }

  ClusterPlan plan_;
  BatchPlan& batch_ = plan_.batches.emplace_back();
};

TEST_F(LiveAttempt, DeliversItsLastWordsBeforeItsRetry) {
  batch_.flaky_percent = 100;
  batch_.retries = 1;
  EXPECT_EQ(RunSeeds().Of("node.last_words"), 2 * kSeeds);
  EXPECT_GT(RunSeeds(true).Of("node.last_words"), 0u);
}

TEST_F(LiveAttempt, DeliversItsLastWordsAfterACancel) {
  CancelWhileItRuns();
  EXPECT_EQ(RunSeeds().Of("node.last_words"), kSeeds);
  EXPECT_GT(RunSeeds(true).Of("node.last_words"), 0u);
}

TEST_F(LiveAttempt, EndsOnceWithoutAReader) {
  batch_.steps.clear();
  const Coverage met = RunSeeds();
  EXPECT_EQ(met.Of("seen.done"), kSeeds);
  EXPECT_EQ(met.Of("node.redelivered"), 0u);
  CancelWhileItRuns();
  EXPECT_EQ(RunSeeds().Of("seen.cancelled"), kSeeds);
}

}  // namespace
}  // namespace fanmill::sim
