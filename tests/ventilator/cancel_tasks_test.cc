// The cancel of single tasks, in each place in which a task can be.
#include "tests/ventilator/steering_rig.h"
#include "ventilator/steering/steering.h"

namespace fanmill {
namespace {

class CancelTasks : public testing::Test, public SteeringRig {
 protected:
  CancelTasks() { Tell(); }
};

TEST_F(CancelTasks, EndsWaitingTasksWithoutStartingThem) {  // R154
  Ready(1, 1);
  const uint32_t batch = Submit(ExecSpec(), 8);
  pb::Steered reply = Cancel(batch, 2, 5);
  EXPECT_EQ(reply.error(), "");
  EXPECT_EQ(reply.request(), 77u);
  EXPECT_EQ(reply.tasks(), 3u);
  EXPECT_FALSE(reply.complete());
  const auto ends = Finalise(batch);
  ASSERT_EQ(ends.size(), 3u);
  EXPECT_EQ(ends[0].status(), pb::CANCELLED);
  EXPECT_EQ(ends[0].epoch(), 0u);
  EXPECT_EQ(ends[0].attempt(), 1u);

  const size_t rows = journal.size();
  reply = Cancel(batch, 2, 5);
  EXPECT_TRUE(reply.complete());
  EXPECT_EQ(reply.tasks(), 3u);
  EXPECT_EQ(journal.size(), rows);
  EXPECT_EQ(Drain(), (List{0, 1, 5, 6, 7}));
  EXPECT_EQ(Progress(batch).failed(), 3u);
  Close(batch, false, 5, 3);
  EXPECT_TRUE(Cancel(batch, 2, 5).complete());
  EXPECT_EQ(Counted("R154"), 1u);
}

TEST_F(CancelTasks, RepliesAndActsOnlyWhenTheRowIsDurable) {  // R154
  const uint32_t batch = Submit(ExecSpec(), 8);
  durable_at_once = false;
  const size_t rows = journal.size();
  for (size_t i = 0; i <= ventilator::kSteersWaitingMax; ++i) {
    EXPECT_FALSE(Steer(batch, pb::SteerBatch::CANCEL_TASKS, RangeOf(2, 3)).has_value());
  }
  EXPECT_EQ(FinaliseCancelled(batch), List{});
  MakeDurable();
  EXPECT_EQ(Sent(pb::Envelope::kSteered).size(), ventilator::kSteersWaitingMax);
  EXPECT_EQ(journal.size(), rows + 1);
  EXPECT_EQ(FinaliseCancelled(batch), List{2});
}

TEST_F(CancelTasks, NamesARunningTaskUntilItsWorkerReturnsIt) {  // R154
  Ready(1, 2);
  pb::Spec spec = ExecSpec();
  spec.set_no_rerun(true);  // A stopped task of such a batch would otherwise end as LOST.
  const uint32_t batch = Submit(spec, 2);
  const auto chunks = Chunks();
  ReportHolding(1, {.running = chunks});
  Pass(Millis(30));
  const pb::Steered reply = Cancel(batch, 1, 2);
  EXPECT_FALSE(reply.complete());
  ASSERT_EQ(reply.holders_size(), 1);
  EXPECT_EQ(reply.holders(0).name(), "w1");
  EXPECT_EQ(reply.holders(0).silent_us(), 30'000u);
  for (int asks = 0; asks < 2; ++asks) {
    const pb::LeaseReply order = Reply();
    ASSERT_EQ(order.cancelled_size(), 1);
    EXPECT_EQ(order.cancelled(0).chunk(), chunks[1].chunk());
    EXPECT_EQ(Members(order.cancelled(0).indexes()), List{0});
    Pass(RigOptions().ping_busy);
  }
  EXPECT_EQ(FinaliseCancelled(batch), List{});

  ReportHolding(1, {.running = {chunks[0]}, .returned = {chunks[1]}, .was_running = true});
  Pass(RigOptions().ping_busy);
  EXPECT_EQ(Reply().cancelled_size(), 0);
  EXPECT_EQ(FinaliseCancelled(batch), List{1});
  EXPECT_TRUE(Cancel(batch, 1, 2).complete());
  EXPECT_EQ(Progress(batch).lost(), 0u);
  EXPECT_EQ(Progress(batch).outstanding(), 1u);
  EXPECT_TRUE(Chunks().empty());
}

TEST_F(CancelTasks, LetsAnOkStandThatArrivesFirst) {  // R154
  Ready(1, 1);
  const uint32_t batch = Submit(ExecSpec(), 1);
  EXPECT_EQ(Cancel(batch, 0, 1).tasks(), 1u);
  EXPECT_EQ(Drain(), List{0});
  const pb::Steered reply = Cancel(batch, 0, 1);
  EXPECT_TRUE(reply.complete());
  EXPECT_EQ(reply.tasks(), 0u);
  EXPECT_EQ(Progress(batch).ok(), 1u);
}

TEST_F(CancelTasks, EndsABackOffAndAllowsNoRetry) {  // R154
  Ready(1, 2);
  pb::Spec spec = ExecSpec();
  spec.set_retries(3);
  spec.set_retry_delay_us(1'000'000);
  const uint32_t batch = Submit(spec, 2);
  const auto chunks = Chunks();
  FailWhole(chunks[0]);
  Cancel(batch, 0, 2);
  FailWhole(chunks[1]);
  EXPECT_EQ(FinaliseCancelled(batch), (List{0, 1}));
  Pass(Seconds(2));
  EXPECT_TRUE(Chunks().empty());
}

TEST_F(CancelTasks, WaitsForTheStartOfAHeldBatchThatIsStillGrowing) {  // R154
  Ready(1, 1);
  const uint32_t batch = Open(ExecSpec());
  AppendCosts(batch, 0, {5, 9, 7});
  EXPECT_TRUE(Cancel(batch, 1, 3).complete());
  EXPECT_EQ(FinaliseCancelled(batch), List{});
  AppendCosts(batch, 3, {8});
  StartBatch(batch);
  EXPECT_EQ(FinaliseCancelled(batch), (List{1, 2}));
  EXPECT_EQ(Drain(), (List{0, 3}));
  EXPECT_EQ(Progress(batch).wait_kind(), pb::WAIT_SUBMITTER);
}

TEST_F(CancelTasks, EndsManyTasksInSlicesAndWithoutAFrontier) {  // R154
  constexpr uint64_t kTasks = 200'000;
  Ready(1, 1);
  pb::Spec spec = ExecSpec();
  spec.set_no_rerun(true);
  const uint32_t batch = Submit(spec, kTasks);
  const size_t rows = journal.size();
  EXPECT_EQ(Cancel(batch, 1, kTasks - 1).tasks(), kTasks - 2);
  EXPECT_EQ(Drain(), (List{0, kTasks - 1}));
  EXPECT_LE(journal.size(), rows + 2);
  for (uint64_t left = kTasks - 2; left > 0;) {
    const uint64_t slice = std::min<uint64_t>(left, ventilator::kFinalisePerRequestMax);
    ASSERT_EQ(Finalise(batch).size(), slice);
    left -= slice;
  }
  EXPECT_EQ(Progress(batch).ended_through(), kTasks);
}

TEST_F(CancelTasks, RefusesTasksThatHaveEndedOrNeverExisted) {  // R154, R158
  Ready(1, 2);
  pb::Spec spec = ExecSpec();
  *spec.mutable_numbers() = RangeOf(17, 20);
  const uint32_t batch = Submit(spec, 3);
  for (const pb::TaskChunk& chunk : Chunks()) AckWhole({chunk.chunk()});
  const size_t rows = journal.size();
  const auto refusal = [](const pb::Steered& reply) {
    EXPECT_TRUE(reply.not_found());
    return reply.error();
  };
  EXPECT_EQ(refusal(Cancel(batch, 1, 2)), "task 18 of batch 1 has already ended");
  EXPECT_EQ(refusal(Cancel(batch, 0, 2)), "these 2 tasks of batch 1 have already ended");
  EXPECT_EQ(refusal(Cancel(batch, 2, 9)), "batch 1 has no task 20");
  EXPECT_EQ(refusal(Cancel(9, 0, 1)), "there is no batch 9; to see all batches: fanmill list");
  EXPECT_EQ(journal.size(), rows);
  EXPECT_EQ(Cancel(batch, 0, 3).tasks(), 1u);
  CancelBatch(batch);
  EXPECT_EQ(refusal(Cancel(batch, 0, 1)), "batch 1 was already cancelled");
}

TEST_F(CancelTasks, RefusesWhatExceedsALimitOrTheDisk) {  // R154
  const uint32_t batch = Submit(ExecSpec(), uint64_t{1} << 39);
  const size_t rows = journal.size();
  EXPECT_NE(Cancel(batch, 0, ventilator::kCancelAheadMax + 1).error(), "");
  pb::Ranges scattered;
  for (uint64_t i = 0; i < 2 * (ventilator::kCancelledRangesMax + 1); ++i) scattered.add_step(1);
  EXPECT_NE(Steer(batch, pb::SteerBatch::CANCEL_TASKS, scattered).value().error(), "");
  Handle(PeerId{Channel::kJournal}, JournalRoom{0});
  EXPECT_NE(Cancel(batch, 0, 1).error().find("is full"), std::string::npos);
  EXPECT_EQ(journal.size(), rows);
  Handle(PeerId{Channel::kJournal}, JournalRoom{1 << 20});
  EXPECT_EQ(Cancel(batch, 0, ventilator::kCancelAheadMax).tasks(), ventilator::kCancelAheadMax);
}

TEST_F(CancelTasks, SurvivesARestartOfTheVentilator) {  // R154
  Ready(1, 1);
  const uint32_t batch = Submit(ExecSpec(), 2000);  // The frontier lies at 1024.
  const pb::TaskChunk chunk = Chunks().at(0);
  Cancel(batch, 0, 1);
  Cancel(batch, 2, 1999);

  SteeringRig next(NextEpoch(), journal);
  EXPECT_FALSE(next.Steer(batch, pb::SteerBatch::CANCEL_TASKS, RangeOf(2, 1999)).has_value());
  next.workers_before = {1};
  next.Rejoin(*this, batch);
  EXPECT_EQ(next.FinaliseCancelled(batch).size(), 1999u - 1024);
  EXPECT_FALSE(next.Cancel(batch, 5, 6).complete());
  const uint64_t lane = next.Hello(1, 1, {AsHeld(chunk)}).lane();
  EXPECT_EQ(next.Reply().cancelled_size(), 1);
  next.Echo(lane);
  next.ReportHolding(1, {.returned = {chunk}, .was_running = true});
  EXPECT_EQ(next.FinaliseCancelled(batch).size(), 1023u);
  EXPECT_EQ(next.Drain(), (List{1, 1999}));
  next.ReportHolding(1, {});
  const pb::Steered reply = next.Cancel(batch, 0, 1999);
  EXPECT_TRUE(reply.complete());
  EXPECT_EQ(reply.tasks(), 1998u);
}

TEST_F(CancelTasks, AsksAFullSinkForNoEnds) {  // R154, R65
  const uint32_t batch = Submit(ExecSpec(), 3);
  sink_full = "no space left";
  const uint64_t room = std::exchange(sink_room, 0);
  Finalise(batch);
  EXPECT_TRUE(Cancel(batch, 2, 3).complete());
  sink_full.clear();
  sink_room = room;
  EXPECT_EQ(FinaliseCancelled(batch), List{});
  Pass(RigOptions().facts_every);
  EXPECT_EQ(FinaliseCancelled(batch), List{2});
}

TEST_F(CancelTasks, EndsTasksWhileTheFilesOfAnotherBatchLackSpace) {  // R154, R188
  batch_without_room = Submit(ExecSpec(), 3);
  const uint32_t batch = Submit(ExecSpec(), 3);
  sink_full = "no space left";
  Finalise(batch);
  EXPECT_FALSE(Cancel(batch, 2, 3).complete());
  EXPECT_EQ(FinaliseCancelled(batch), List{2});
  EXPECT_EQ(Progress(batch_without_room).waiting(), sink_full);
}

TEST_F(CancelTasks, EndsTheTaskAgainIfTheSinkLosesItsEnd) {  // R154, R110
  const uint32_t batch = Submit(ExecSpec(), 3);
  Cancel(batch, 2, 3);
  EXPECT_EQ(FinaliseCancelled(batch), List{2});
  ++sink_epoch;
  Rejoin(*this, batch);
  EXPECT_EQ(FinaliseCancelled(batch), List{2});
  Ready(1, 4);
  EXPECT_EQ(Drain(), (List{0, 1}));
}

TEST_F(CancelTasks, StopsACopyThatNoChunkHolds) {  // R154, R148
  Ready(1, 1);
  const uint32_t batch = Submit(ExecSpec(), 2);
  const pb::TaskChunk chunk = Chunks().at(0);
  Handle(PeerId{Channel::kNet}, Undeliverable{.to = LeaseOf(1), .unreachable = true});
  Pass(2 * RigOptions().unreachable_after);
  Cancel(batch, 0, 1);
  EXPECT_EQ(FinaliseCancelled(batch), List{0});
  EXPECT_FALSE(Cancel(batch, 0, 1).complete());
  Sent(pb::Envelope::kLeaseReply);
  ReportHolding(1, {.running = {chunk}});
  EXPECT_EQ(Sent(pb::Envelope::kLeaseReply).at(0).lease_reply().stop_size(), 1);
  EXPECT_FALSE(Cancel(batch, 0, 1).complete());
  ReportHolding(1, {});
  EXPECT_TRUE(Cancel(batch, 0, 1).complete());
}

TEST_F(CancelTasks, LosesNoTaskToAWorkerThatLearnsOfTheCancelOfItsBatchFirst) {  // R92, R151
  Ready(1, 1);
  pb::Spec spec = ExecSpec();
  spec.set_no_rerun(true);
  const uint32_t batch = Submit(spec, 1);
  const pb::TaskChunk chunk = Chunks().at(0);
  Report(1, [&](pb::LeaseReport& report) { report.set_lane_through(chunk.chunk()); });
  EXPECT_TRUE(Finalise(batch).empty());
  Tell();  // The reply to the heartbeat shows no cancel, so the task is lost.
  Pass(Millis(100));
  EXPECT_EQ(Finalise(batch).at(0).status(), pb::LOST);
}

}  // namespace
}  // namespace fanmill
