// The account of a batch that awaits its tools leaves only when their processes are gone. R207
#include <gmock/gmock.h>

#include "tests/worker/stage.h"

namespace fanmill {
namespace {

class SessionAwaitedTools : public ::testing::Test {
 protected:
  // Runs the only task of batch 1, and returns the session's reply to the batch's end.
  Lines RunToEnd(const std::string& handler, bool awaits_tools) {
    stage_.Join();
    pb::BatchState& batch = *stage_.state().add_batches();
    batch.set_batch(1);
    batch.set_started(true);
    stage_.HearState();
    stage_.HearChunk(1, 0, 1);
    pb::Envelope envelope = stage_.From(pb::VENTILATOR, kEpoch);
    envelope.mutable_spec_reply()->set_batch(1);
    envelope.mutable_spec_reply()->mutable_spec()->set_handler(handler);
    envelope.mutable_spec_reply()->mutable_spec()->set_awaits_tools(awaits_tools);
    stage_.Hear(Channel::kLease, std::move(envelope));
    stage_.Wait(Millis(100));
    stage_.HearRan(0, 1, 0, 1, Millis(100));
    batch.set_start_age_us(100'000);
    batch.set_ended(true);
    return stage_.HearState();
  }
  pb::Heartbeat HeartbeatWithin(Duration span) {
    stage_.Wait(span);
    return stage_.Said(pb::Envelope::kHeartbeat).heartbeat();
  }

  Stage stage_;
};

TEST_F(SessionAwaitedTools, SendsTheAccountWhenTheToolsAreGone) {  // R207
  EXPECT_EQ(RunToEnd("tool", true), Lines{"StopTasks batch=1"});
  EXPECT_EQ(stage_.HearState(), Lines{}) << "it closes them once";
  pb::Heartbeat heartbeat = HeartbeatWithin(Millis(2100));
  EXPECT_GT(heartbeat.ByteSizeLong(), 0u);
  EXPECT_EQ(heartbeat.accounts_size(), 0);
  stage_.Hear(Channel::kExecutor, TasksStopped{1});
  heartbeat = HeartbeatWithin(Millis(100));
  ASSERT_EQ(heartbeat.accounts_size(), 1);
  EXPECT_EQ(heartbeat.accounts(0).window_us(), 100'000u) << "the wait does not count";
  EXPECT_EQ(heartbeat.receipts_size(), 0);
}

TEST_F(SessionAwaitedTools, SendsNoAccountIfAProcessIsLeft) {  // R207
  RunToEnd("tool", true);
  stage_.Hear(Channel::kExecutor, TasksStopped{1, 1});
  EXPECT_EQ(HeartbeatWithin(Seconds(2)).accounts_size(), 0);
}

TEST_F(SessionAwaitedTools, DoesNotWaitForTheToolsOfAnotherBatch) {  // R207
  EXPECT_EQ(RunToEnd("tool", false), Lines{});
  EXPECT_EQ(HeartbeatWithin(Millis(100)).accounts_size(), 1);
}

TEST_F(SessionAwaitedTools, DoesNotWaitForAToolOfTheWorker) {  // R207
  EXPECT_EQ(RunToEnd("resize", true), Lines{});
  EXPECT_EQ(HeartbeatWithin(Millis(100)).accounts_size(), 1);
}

}  // namespace
}  // namespace fanmill
