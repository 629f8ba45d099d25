// The session takes back the tasks that wait behind slow ones.
#include <gmock/gmock.h>

#include <utility>

#include "tests/worker/stage.h"
#include "worker/tool/slot_codes.h"

namespace fanmill {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::Not;

constexpr char kClearsSlot[] = "ClearSlot slot=0 stop=0";

class SessionTakeBack : public ::testing::Test {
 protected:
  // Slot 0 has task 0 of chunk 1, and slot 1 has task 1.
  void Begin(uint64_t tasks, const std::string& handler = "tool", bool no_rerun = false) {
    stage_.Join();
    stage_.HearChunk(1, 0, tasks);
    pb::Envelope envelope = stage_.From(pb::VENTILATOR, kEpoch);
    envelope.mutable_spec_reply()->set_batch(1);
    envelope.mutable_spec_reply()->mutable_spec()->set_handler(handler);
    envelope.mutable_spec_reply()->mutable_spec()->set_no_rerun(no_rerun);
    stage_.Hear(Channel::kLease, std::move(envelope));
  }

  Lines Recall(uint32_t batch, uint64_t tasks) {
    pb::Envelope envelope = stage_.From(pb::VENTILATOR, kEpoch);
    envelope.mutable_recall()->set_batch(batch);
    envelope.mutable_recall()->set_tasks(tasks);
    return stage_.Hear(Channel::kLease, std::move(envelope));
  }

  Stage stage_;
};

TEST_F(SessionTakeBack, GivesOneTaskAtATimeToAToolThatAsksForIt) {
  Begin(100);
  ASSERT_THAT(stage_.HearRan(0, 1, 0, 1, Micros(1)), Contains("RunTasks slot=0 tasks=8"));
  TasksRan ran{};
  ran.began = ran.ended = stage_.now;
  for (uint32_t index = 3; index < 10; ++index) {
    ran.outcomes.push_back(Outcome(1, index, pb::CANCELLED));
    ran.outcomes.back().begun = false;
    ran.outcomes.back().code = kTakesOneCode;
  }
  stage_.Hear(Channel::kExecutor, ran);
  EXPECT_THAT(stage_.AskReport(), HasSubstr("returned [3,10);"));
  EXPECT_THAT(stage_.HearRan(0, 1, 2, 1, Micros(1)), Contains("RunTasks slot=0 tasks=1"));
  EXPECT_THAT(stage_.HearRan(1, 1, 1, 1, Micros(1)), Contains("RunTasks slot=1 tasks=1"));
}

TEST_F(SessionTakeBack, ReturnsTheWaitingTasksOfAStalledToolEverMoreRarely) {  // R45
  Begin(5);
  stage_.Wait(Millis(99));
  EXPECT_EQ(stage_.Counted("R45"), 0u);
  EXPECT_THAT(stage_.Wait(Millis(1)), Contains("LeaseReport sequence=0 held=1 running=2"));
  EXPECT_THAT(stage_.AskReport(), HasSubstr("returned [2,5);"));
  for (const int pause_ms : {100, 200, 400, 800, 1000, 1000}) {
    const uint64_t before = stage_.Counted("R45");
    stage_.HearChunk(before + 1, 2, 3);
    stage_.Wait(Millis(pause_ms - 1));
    EXPECT_EQ(stage_.Counted("R45"), before);
    stage_.Wait(Millis(1));
    EXPECT_EQ(stage_.Counted("R45"), before + 1);
  }
}

TEST_F(SessionTakeBack, KeepsTheWaitingTasksOfAToolThatIsAsSlowAsExpected) {  // R45
  Begin(5);
  stage_.HearRan(0, 1, 0, 1, Millis(200));
  stage_.Wait(Millis(799));
  EXPECT_EQ(stage_.Counted("R45"), 0u);
}

TEST_F(SessionTakeBack, ClearsALateSlotOnceIfAnotherSlotIsIdle) {  // R46
  Begin(10, "exec");
  ASSERT_THAT(stage_.HearRan(0, 1, 0, 1, Micros(1)), Contains("RunTasks slot=0 tasks=2"));
  Recall(1, 6);
  stage_.HearRan(1, 1, 1, 1, Micros(1));
  EXPECT_THAT(stage_.Wait(Millis(99)), Not(Contains(kClearsSlot)));
  EXPECT_THAT(stage_.Wait(Millis(1)), Contains(kClearsSlot));
  EXPECT_THAT(stage_.Wait(Seconds(1)), Not(Contains(kClearsSlot)));
  EXPECT_THAT(stage_.HearChunk(2, 10, 100), Contains("RunTasks slot=1 tasks=1"));
}

TEST_F(SessionTakeBack, ClearsALateSlotForARecallThatTheWaitingTasksCannotMeet) {  // R46
  Begin(100, "exec");
  stage_.HearRan(0, 1, 0, 1, Micros(1));
  EXPECT_THAT(stage_.Wait(Seconds(1)), Not(Contains(kClearsSlot))) << "no slot is idle";
  EXPECT_THAT(Recall(2, 5), Not(Contains(kClearsSlot)));
  EXPECT_THAT(Recall(1, 90), Not(Contains(kClearsSlot)));
  EXPECT_THAT(Recall(1, 1), Contains(kClearsSlot));
  ASSERT_EQ(stage_.SaidLocal<ClearSlot>().size(), 1u) << "no task waits in the other slot";
  EXPECT_TRUE(stage_.SaidLocal<ClearSlot>().at(0).stop.empty());
}

TEST_F(SessionTakeBack, QueuesNoTaskInASlotIfItMayNotRunAgain) {  // R46, R151
  Begin(100, "tool", true);
  EXPECT_THAT(stage_.HearRan(0, 1, 0, 1, Micros(1)), Contains("RunTasks slot=0 tasks=1"));
}

}  // namespace
}  // namespace fanmill
