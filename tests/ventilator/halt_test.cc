// --halt: the ventilator stops a batch, and asks the controller to cancel it.
#include "tests/ventilator/steering_rig.h"

namespace fanmill {
namespace {

class HaltBatch : public testing::Test, public SteeringRig {
 protected:
  HaltBatch() {
    Tell();
    Ready(1, 2);
  }
  static pb::Spec AtFirstFailure(bool at_once) {
    pb::Spec spec = ExecSpec();
    spec.mutable_halt()->set_now(at_once);
    spec.mutable_halt()->set_count(1);
    return spec;
  }
};

TEST_F(HaltBatch, WantsTheCancelOnceTheHaltIsDurable) {  // R156
  const uint32_t batch = Submit(AtFirstFailure(true), 9);
  FailWhole(Chunks().at(0));
  durable_at_once = false;
  Finalise(batch);
  EXPECT_TRUE(Progress(batch).has_halted());
  EXPECT_FALSE(Progress(batch).wants_cancel());
  MakeDurable();
  EXPECT_TRUE(Progress(batch).wants_cancel());
  EXPECT_FALSE(Progress(batch).paused());
  EXPECT_EQ(Resume(batch).error(), "batch 1 was stopped by --halt and cannot be resumed");
  EXPECT_EQ(Counted("R156"), 1u);
}

TEST_F(HaltBatch, IsNamedToTheSink) {  // R68
  const uint32_t batch = Submit(AtFirstFailure(true), 9);
  FailWhole(Chunks().at(0));
  Finalise(batch);
  CancelBatch(batch);
  Pass(RigOptions().facts_soon);
  EXPECT_TRUE(FactsOf(batch).halted());
}

TEST_F(HaltBatch, IsNotNamedAfterAUsersCancel) {  // R68
  const uint32_t batch = Submit(AtFirstFailure(true), 9);
  CancelBatch(batch);
  Pass(RigOptions().facts_soon);
  EXPECT_TRUE(FactsOf(batch).cancelled());
  EXPECT_FALSE(FactsOf(batch).halted());
}

TEST_F(HaltBatch, AwaitsTheSealOfAYoungBatch) {  // R156
  const uint32_t batch = Open(AtFirstFailure(true));
  Append(batch, 0, 9);
  StartBatch(batch);
  FailWhole(Chunks().at(0));
  Finalise(batch);
  EXPECT_FALSE(Progress(batch).wants_cancel());
  Seal(batch, 9);
  EXPECT_TRUE(Progress(batch).wants_cancel());
}

TEST_F(HaltBatch, AwaitsAPromisedSealWhileItCanReachTheSubmitter) {  // R156
  pb::Spec spec = AtFirstFailure(true);
  spec.mutable_halt()->set_awaits_seal(true);
  const uint32_t batch = Open(spec);
  Append(batch, 0, 9);
  StartBatch(batch);
  FailWhole(Chunks().at(0));
  Finalise(batch);
  Pass(Seconds(2));
  EXPECT_FALSE(Progress(batch).wants_cancel());
  Handle(PeerId{Channel::kNet}, Undeliverable{client, true});
  EXPECT_TRUE(Progress(batch).wants_cancel());
}

TEST_F(HaltBatch, LetsRunningTasksEndIfItIsSoon) {  // R156
  const uint32_t batch = Submit(AtFirstFailure(false), 9);
  const auto chunks = Chunks();
  Finish(1, chunks[0], 1'000'000, 1);
  FailWhole(chunks[0]);
  Finalise(batch);
  EXPECT_EQ(Members(Reply().paused()), List{batch});
  ReportHolding(1, {.running = {chunks[1]}});
  EXPECT_EQ(Progress(batch).waiting(), "--halt: 1 task failed; waiting for the running tasks");
  FailWhole(chunks[1]);
  EXPECT_FALSE(Progress(batch).wants_cancel());
  Finalise(batch);
  EXPECT_TRUE(Progress(batch).wants_cancel());
  EXPECT_EQ(Progress(batch).failed(), 2u);
  EXPECT_TRUE(Chunks().empty());
}

TEST_F(HaltBatch, HandsOutNothingAfterTheSuccessThatItWaitsFor) {  // R156
  pb::Spec spec = AtFirstFailure(true);
  spec.mutable_halt()->set_on_ok(true);
  const uint32_t batch = Submit(spec, 9);
  AckWhole({Chunks().at(0).chunk()});
  EXPECT_TRUE(Chunks().empty());
  EXPECT_TRUE(Progress(batch).halted().on_ok());
}

TEST_F(HaltBatch, StaysOpenUntilTheControllerKnowsOfAHaltByTheLastSuccess) {  // R156, R169
  pb::Spec spec = AtFirstFailure(true);
  spec.mutable_halt()->set_on_ok(true);
  const uint32_t batch = Submit(spec, 1);
  const auto keeps_open = [&] {
    Sent(pb::Envelope::kFactsRequest);
    Pass(Millis(600));
    return FactsOf(batch).keep_open();
  };
  EXPECT_TRUE(keeps_open());
  AckWhole({Chunks().at(0).chunk()});
  EXPECT_TRUE(keeps_open());
  Tell();
  EXPECT_FALSE(keeps_open());
}

TEST_F(HaltBatch, GoesOnWhileAFailedTaskHasAnAttemptLeft) {  // R156
  pb::Spec spec = AtFirstFailure(false);
  spec.set_retries(1);
  const uint32_t batch = Submit(spec, 3);
  const auto chunks = Chunks();
  Finish(1, chunks[0], 1'000'000, 1);
  FailWhole(chunks[0]);
  EXPECT_EQ(Drain(), (List{0, 2}));
  EXPECT_FALSE(Progress(batch).has_halted());
}

TEST_F(HaltBatch, CountsNoCancelledTaskAsAFailure) {  // R154, R156
  const uint32_t batch = Submit(AtFirstFailure(true), 5);
  Cancel(batch, 3, 5);
  EXPECT_EQ(FinaliseCancelled(batch), (List{3, 4}));
  EXPECT_EQ(Drain(), (List{0, 1, 2}));
  Close(batch, false, 3, 2);
  EXPECT_FALSE(Progress(batch).has_halted());
}

TEST_F(HaltBatch, ReportsAHaltByTheLastTaskWithoutACancel) {  // R156
  const uint32_t batch = Submit(AtFirstFailure(true), 1);
  FailWhole(Chunks().at(0));
  Close(batch, false, 0, 1);
  EXPECT_TRUE(Progress(batch).has_halted());
  EXPECT_FALSE(Progress(batch).wants_cancel());

  SteeringRig next(NextEpoch(), journal);
  next.Rejoin(*this, batch);
  EXPECT_TRUE(next.Progress(batch).has_halted());
}

TEST_F(HaltBatch, SurvivesARestartOfTheVentilator) {  // R156
  const uint32_t batch = Submit(AtFirstFailure(false), 9);
  FailWhole(Chunks().at(0));
  Finalise(batch);

  SteeringRig next(NextEpoch(), journal);
  next.workers_before = {1};
  next.Rejoin(*this, batch);
  EXPECT_EQ(next.Progress(batch).halted().why(), "1 task failed");
  EXPECT_FALSE(next.Progress(batch).wants_cancel());
  next.Ready(1, 2);
  next.Finalise(batch);
  EXPECT_TRUE(next.Progress(batch).wants_cancel());
  EXPECT_TRUE(next.Chunks().empty());
}

}  // namespace
}  // namespace fanmill
