// The ventilator forwards requests for the output of running tasks.
#include "ventilator/output_reads.h"

#include "tests/ventilator/steering_rig.h"

namespace fanmill {
namespace {

class LiveOutput : public testing::Test, public SteeringRig {
 protected:
  LiveOutput() { Tell(); }
  void Ask(uint64_t task, uint64_t from = 5) {
    Say(PeerId{Channel::kIntake, from}, pb::CLIENT, 1, [&](pb::Envelope& e) {
      e.mutable_output_request()->set_request(42);
      e.mutable_output_request()->set_batch(1);
      e.mutable_output_request()->set_task(task);
      e.mutable_output_request()->set_stdout_offset(7);
    });
  }
  void Peeked(uint64_t worker, uint64_t request) {
    FromWorker(worker, [&](pb::Envelope& e) {
      e.mutable_peeked()->set_request(request);
      e.mutable_peeked()->set_state(pb::OutputReply::RUNNING);
      e.mutable_peeked()->set_stdout_bytes("line");
    });
  }
  pb::OutputReply Answer() { return Sent(pb::Envelope::kOutputReply).at(0).output_reply(); }
};

TEST_F(LiveOutput, ForwardsTheRequestBeforeTheWorkerHasReportedTheTask) {  // R157
  Ready(1, 1);
  Submit(ExecSpec(), 2);
  Ask(0);
  Ask(0);
  const auto peeks = Sent(pb::Envelope::kPeek);
  ASSERT_EQ(peeks.size(), 2u);
  EXPECT_EQ(peeks[0].peek().stdout_offset(), 7u);
  Peeked(2, peeks[0].peek().request());
  EXPECT_TRUE(Sent(pb::Envelope::kOutputReply).empty());
  Peeked(1, peeks[0].peek().request());
  const pb::OutputReply reply = Answer();
  EXPECT_EQ(reply.request(), 42u);
  EXPECT_EQ(reply.stdout_bytes(), "line");
  Peeked(1, peeks[1].peek().request());
  EXPECT_TRUE(Sent(pb::Envelope::kOutputReply).empty());
}

TEST_F(LiveOutput, RepliesItselfIfNoWorkerCan) {  // R157
  Ask(0);
  EXPECT_EQ(Answer().state(), pb::OutputReply::NOT_RUNNING);
  Ready(1, 1);
  Submit(ExecSpec(), 2);
  const pb::TaskChunk chunk = Chunks().at(0);
  Ready(2, 1);
  Pass(Seconds(2));
  Ask(1);
  EXPECT_EQ(Answer().state(), pb::OutputReply::BUSY);  // Its worker is silent.
  EXPECT_TRUE(Sent(pb::Envelope::kPeek).empty());
}

TEST_F(LiveOutput, IsNotBusyWhileSlicesOfTheReplyArrive) {  // R157
  Ready(1, 1);
  Submit(ExecSpec(), 1);
  Ask(0);
  Pass(Seconds(2));
  FromWorker(1, [](pb::Envelope& e) { e.mutable_slice()->set_sequence(1); });
  Ask(0);
  EXPECT_TRUE(Sent(pb::Envelope::kOutputReply).empty());
}

TEST_F(LiveOutput, ServesALimitedNumberOfClients) {  // R157
  Ready(1, 1);
  Submit(ExecSpec(), 1);
  const auto chunks = Chunks();
  for (uint64_t from = 0; from <= ventilator::kOutputReadsMax; ++from) Ask(0, 100 + from);
  EXPECT_EQ(Sent(pb::Envelope::kPeek).size(), ventilator::kOutputReadsMax);
  EXPECT_EQ(Answer().state(), pb::OutputReply::BUSY);
  Pass(Seconds(1));
  ReportHolding(1, {.running = chunks});
  Ask(0);
  EXPECT_EQ(Sent(pb::Envelope::kPeek).size(), 1u);
}

}  // namespace
}  // namespace fanmill
