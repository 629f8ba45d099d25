// The pause of a batch, and its end.
#include "tests/ventilator/steering_rig.h"

namespace fanmill {
namespace {

class PauseBatch : public testing::Test, public SteeringRig {
 protected:
  PauseBatch() { Tell(); }
};

TEST_F(PauseBatch, RecallsUnstartedTasksAndHandsOutNoneUntilResume) {  // R155
  Ready(1, 2);
  const uint32_t batch = Submit(ExecSpec(), 4);
  const auto chunks = Chunks();
  pb::Steered reply = Pause(batch);
  EXPECT_FALSE(reply.complete());
  EXPECT_EQ(reply.holders_size(), 1);
  EXPECT_EQ(Members(Reply().paused()), List{batch});
  EXPECT_EQ(Sent(pb::Envelope::kRecall).size(), 1u);
  ReportHolding(1, {.running = {chunks[0]}, .waiting = {chunks[1]}});
  EXPECT_EQ(Sent(pb::Envelope::kRecall).size(), 1u);
  EXPECT_FALSE(Pause(batch).complete());
  ReportHolding(1, {.running = {chunks[0]}, .returned = {chunks[1]}});
  EXPECT_TRUE(Pause(batch).complete());
  AckWhole({chunks[0].chunk()});
  EXPECT_TRUE(Chunks().empty());
  const pb::BatchProgress progress = Progress(batch);
  EXPECT_TRUE(progress.paused());
  EXPECT_FALSE(progress.passing());
  EXPECT_EQ(progress.wait_kind(), pb::WAIT_PAUSED);
  EXPECT_EQ(progress.waiting(), "paused; to resume: fanmill resume 1");

  Sent(pb::Envelope::kLeaseReply);
  EXPECT_TRUE(Resume(batch).complete());
  const pb::LeaseReply order = Reply();
  EXPECT_TRUE(order.ready());
  EXPECT_FALSE(order.has_paused());
  EXPECT_EQ(Drain(), (List{1, 2, 3}));
  EXPECT_EQ(Counted("R155"), 2u);
  Close(batch, false, 4);
  EXPECT_TRUE(Resume(batch).complete());
  EXPECT_EQ(Pause(batch).error(), "batch 1 has already ended");
}

TEST_F(PauseBatch, IsNotCompletedByACancel) {  // R155
  Ready(1, 1);
  const uint32_t batch = Submit(ExecSpec(), 1);
  EXPECT_FALSE(Pause(batch).complete());
  CancelBatch(batch);
  EXPECT_EQ(Pause(batch).error(), "batch 1 was already cancelled");
}

TEST_F(PauseBatch, IgnoresAnOlderResumeThatArrivesAgain) {  // R155
  const uint32_t batch = Submit(ExecSpec(), 4);
  Pause(batch);
  const uint64_t old = request;
  Resume(batch);
  for (const uint64_t pauser : {2, 1}) {
    steerer = pauser;
    EXPECT_TRUE(Pause(batch).complete());
    SteeringRig restarted(NextEpoch(), journal);
    restarted.Rejoin(*this, batch);
    for (SteeringRig* rig : {static_cast<SteeringRig*>(this), &restarted}) {
      rig->steerer = 1;
      rig->request = old;
      EXPECT_EQ(rig->Resume(batch).error(), "batch 1 was paused again by a later command");
      EXPECT_TRUE(rig->Progress(batch).paused());
    }
  }
}

TEST(ServedPauses, ForgetsTheOldestClient) {  // R155
  ventilator::ServedPauses served;
  for (uint64_t client = 0; client <= ventilator::ServedPauses::kClientsMax; ++client)
    served.Add(client, 5);
  EXPECT_FALSE(served.Covers(0, 5));
  EXPECT_TRUE(served.Covers(1, 5));
}

TEST_F(PauseBatch, LeavesItsSlotsToOtherBatches) {  // R155
  Ready(1, 2);
  const uint32_t paused = Open(ExecSpec());
  Append(paused, 0, 5);
  EXPECT_TRUE(Pause(paused).complete());
  StartBatch(paused);
  Submit(ExecSpec(), 2);
  EXPECT_EQ(Drain(), (List{0, 1}));
  EXPECT_EQ(Progress(paused).ok(), 0u);
}

TEST_F(PauseBatch, StillEndsCancelledTasks) {  // R154, R155
  Ready(1, 1, {"noop"});
  const uint32_t batch = Submit(ExecSpec(), 2);
  Pause(batch);
  Cancel(batch, 0, 2);
  EXPECT_EQ(FinaliseCancelled(batch), (List{0, 1}));
  Close(batch, false, 0, 2);
  EXPECT_FALSE(Reply().has_paused());
  EXPECT_FALSE(Progress(batch).paused());
}

TEST_F(PauseBatch, SurvivesARestartOfTheVentilator) {  // R155
  Ready(1, 1);
  const uint32_t batch = Submit(ExecSpec(), 3);
  const pb::TaskChunk chunk = Chunks().at(0);
  Pause(batch);

  SteeringRig next(NextEpoch(), journal);
  next.workers_before = {1};
  next.Rejoin(*this, batch);
  EXPECT_FALSE(next.Pause(batch).complete());
  const uint64_t lane = next.Hello(1, 1, {AsHeld(chunk)}).lane();
  EXPECT_EQ(Members(next.Reply().paused()), List{batch});
  next.Echo(lane);
  next.ReportHolding(1, {.returned = {chunk}});
  next.Finalise(batch);
  EXPECT_TRUE(next.Pause(batch).complete());
  EXPECT_TRUE(next.Chunks().empty());
  next.Resume(batch);
  EXPECT_EQ(next.Drain(), (List{0, 1, 2}));

  SteeringRig third(NextEpoch(), next.journal);
  third.Rejoin(next, batch);
  EXPECT_FALSE(third.Progress(batch).paused());
}

TEST_F(PauseBatch, LosesNoUnstartedTaskOfNoRerunInARestart) {  // R151, R155
  Ready(1, 2);
  pb::Spec spec = ExecSpec();
  spec.set_no_rerun(true);
  const uint32_t batch = Submit(spec, 5);
  const auto chunks = Chunks();
  Pause(batch);
  ReportHolding(1, {.returned = chunks});

  SteeringRig next(NextEpoch(), journal);
  next.Rejoin(*this, batch);
  next.Ready(1, 2);
  next.Resume(batch);
  EXPECT_EQ(next.Drain(), (List{0, 1, 2, 3, 4}));
}

}  // namespace
}  // namespace fanmill
