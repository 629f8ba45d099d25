// Servers that return with an older state.
#include <gtest/gtest.h>

#include "tests/worker/stage.h"

namespace fanmill {
namespace {

class SessionRollback : public testing::Test {
 protected:
  // The worker runs a task of batch 1, and then learns that another batch has this number.
  SessionRollback() {
    stage_.Join();
    pb::BatchState& batch = *stage_.state().add_batches();
    batch.set_batch(1);
    batch.set_started(true);
    batch.set_stamp(11);
    stage_.HearState();
    stage_.HearChunk(1, 0, 1);
    stage_.HearSpec(1);
    EXPECT_EQ(stage_.session.running(), 1u);
    batch.set_stamp(22);
    stage_.HearState();
    EXPECT_EQ(stage_.SaidLocal<StopTasks>().size(), 1u);
  }

  int ExitCodeAfterTheStop() {
    stage_.HearOutcome(0, Outcome(1, 0, pb::CANCELLED));
    stage_.Hear(Channel::kExecutor, TasksStopped{0});
    stage_.Wait(Seconds(3));
    EXPECT_TRUE(stage_.session.Done());
    return stage_.session.ExitCode();
  }

  Stage stage_;
};

TEST_F(SessionRollback, StartsNoTaskWithTheOldSpecAndBeginsAgain) {  // R214
  stage_.HearChunk(2, 0, 1);
  EXPECT_TRUE(stage_.SaidLocal<RunTasks>().empty());
  EXPECT_EQ(ExitCodeAfterTheStop(), kBeginAgain);
}

TEST_F(SessionRollback, LeavesForGoodAfterAStopSignal) {  // R214
  stage_.Hear(Channel::kPerson, StopAsked{1});
  EXPECT_EQ(ExitCodeAfterTheStop(), 0);
}

TEST(BatchStamps, KeepTheBatchesWithTheHighestNumbers) {
  BatchStamps stamps;
  for (uint32_t batch = 1; batch <= BatchStamps::kBatchesMax + 1; ++batch) stamps.Learn(batch, 7);
  EXPECT_EQ(stamps.Of(1), 0u);
  EXPECT_FALSE(stamps.Learn(2, 8));
  EXPECT_EQ(stamps.Of(2), 7u);
}

}  // namespace
}  // namespace fanmill
