// The flow of a session's results.
#include "tests/worker/stage.h"

namespace fanmill {
namespace {

class SessionFlows : public ::testing::Test {
 protected:
  SessionFlows() {
    stage_.sink_answers = false;
    stage_.Join();
    stage_.HearChunk(1, 0, 1);
    stage_.HearSpec(1);
  }
  void EndWithValue(size_t bytes) {
    TaskOutcome outcome = Outcome(1, 0, pb::OK);
    outcome.value.resize(bytes);
    stage_.HearOutcome(0, outcome);
  }
  void Confirm(const pb::Slice& slice) {
    pb::Envelope envelope = stage_.From(pb::VENTILATOR, kEpoch);
    envelope.mutable_credit()->set_flow(slice.flow());
    envelope.mutable_credit()->set_sequence(slice.sequence());
    envelope.mutable_credit()->set_received(slice.number());
    stage_.Hear(Channel::kLease, envelope);
  }
  pb::Slice LastSlice() const { return stage_.Said(pb::Envelope::kSlice).slice(); }
  pb::LeaseReport LastReport() const {
    return stage_.Said(pb::Envelope::kLeaseReport).lease_report();
  }

  Stage stage_{StageOptions(1)};
};

TEST_F(SessionFlows, RepeatNoResultThatIsOnItsWay) {  // R42
  EndWithValue(20'000);
  const pb::Slice last = LastSlice();
  stage_.AskReport();
  EXPECT_TRUE(LastReport().held(0).is_sending());
  EXPECT_EQ(stage_.HearVerdict(1, pb::RESEND), Lines{});
  Confirm(last);
  stage_.AskReport();
  EXPECT_FALSE(LastReport().held(0).is_sending());
  stage_.HearVerdict(1, pb::RESEND);
  EXPECT_GT(LastSlice().number(), last.number());
}

TEST_F(SessionFlows, ReplaceOnlyASocketThatMovesNothing) {  // R250
  const auto wait = [this](int seconds) {
    for (; seconds > 0; --seconds) {
      stage_.Wait(Seconds(1));
      stage_.AskReport();
    }
  };
  EndWithValue(900'000);
  for (int i = 0; i < 5; ++i) {
    const pb::Slice last = LastSlice();
    wait(12);
    Confirm(last);
  }
  EXPECT_EQ(stage_.Counted("results_socket_anew"), 0u);
  wait(16);
  EXPECT_EQ(stage_.Counted("results_socket_anew"), 1u);
}

TEST_F(SessionFlows, KeepTheTasksOfAHeldBackBatchUnstarted) {  // R251
  stage_.HearChunk(2, 1, 1);
  EndWithValue(900'000);
  stage_.AskReport();
  EXPECT_EQ(LastReport().running_size(), 0);
  EXPECT_FALSE(LastReport().held(1).has_returned());
  EXPECT_EQ(LastReport().flow().backlogs(0).tasks_max(), 0u);
}

TEST_F(SessionFlows, FreeTheSlotsThatWouldWaitForSlowUploads) {  // R251
  stage_.HearChunk(2, 1, 3);
  stage_.session.SetUploads({{{1, {.bytes = 5000, .room = 0}}}});
  stage_.Tick();
  EXPECT_EQ(stage_.SaidLocal<ClearSlot>().size(), 1u);
  EXPECT_TRUE(LastReport().held(1).has_returned());
  EXPECT_EQ(LastReport().flow().backlogs(0).bytes(), 5000u);
  EXPECT_TRUE(LastReport().flow().backlogs(0).has_tasks_max());
  stage_.session.SetUploads({{{1, {.bytes = 2000, .room = 1}}}});
  stage_.Tick();
  EXPECT_EQ(LastReport().flow().backlogs(0).tasks_max(), 1u);
  stage_.session.SetUploads({});
  stage_.Tick();
  EXPECT_TRUE(LastReport().has_flow() && LastReport().flow().backlogs().empty());
}

}  // namespace
}  // namespace fanmill
