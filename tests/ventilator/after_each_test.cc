// Batches whose tasks follow the tasks of an earlier batch.
#include <map>
#include <string>

#include "tests/ventilator/steering_rig.h"

namespace fanmill {
namespace {

class PipelineRig : public SteeringRig {
 public:
  using SteeringRig::SteeringRig;
  using Reasons = std::map<uint64_t, std::string>;

  static pb::Spec After(uint32_t earlier, bool no_rerun = false) {
    pb::Spec spec = ExecSpec();
    spec.mutable_order()->set_after_each(earlier);
    spec.set_no_rerun(no_rerun);
    return spec;
  }
  // Returns the tasks of the batch that were handed out since the last call for it.
  List Started(uint32_t batch) {
    Collect();
    return Tasks(std::exchange(unseen_[batch], {}));
  }
  void Succeed(uint32_t batch, uint64_t task) { AckWhole({ChunkOf(batch, task).chunk()}); }
  void Fail(uint32_t batch, uint64_t task) {
    FailWhole(ChunkOf(batch, task));
    Finalise(batch);
  }
  Reasons Cancelled(uint32_t batch) {
    Reasons reasons;
    for (const pb::AttemptFailure& end : Finalise(batch)) {
      EXPECT_EQ(end.status(), pb::CANCELLED);
      reasons[end.task()] = end.cause();
    }
    return reasons;
  }
  // Plays the sink's answer about a batch that has ended.
  void Answer(uint32_t batch, uint64_t ok, uint64_t failed, pb::KnownFacts known = {}) {
    Pass(RigOptions().facts_soon);
    EXPECT_TRUE(FactsOf(batch).has_ask());
    known.set_batch(batch);
    if (known.answered_through() == 0) known.set_answered_through(kTasksPerBatchMax);
    known.mutable_closed()->set_batch(batch);
    known.mutable_closed()->set_ok(ok);
    known.mutable_closed()->set_failed(failed);
    Facts(known);
  }
  static pb::KnownFacts Ends(const pb::Ranges& ok, const pb::Ranges& failed = {}) {
    pb::KnownFacts known;
    *known.mutable_ok() = ok;
    *known.mutable_failed() = failed;
    return known;
  }

 private:
  void Collect() {
    for (const pb::TaskChunk& chunk : Chunks()) {
      unseen_[chunk.batch()].push_back(chunk);
      chunks_[{chunk.batch(), chunk.tasks().first()}] = chunk;
    }
  }
  const pb::TaskChunk& ChunkOf(uint32_t batch, uint64_t task) {
    Collect();
    return chunks_.at({batch, task});
  }

  std::map<uint32_t, std::vector<pb::TaskChunk>> unseen_;
  std::map<std::pair<uint32_t, uint64_t>, pb::TaskChunk> chunks_;
};

class AfterEach : public testing::Test, public PipelineRig {
 protected:
  AfterEach() {
    Tell();
    Ready(1, 32);
  }

  static DispatcherOptions Restarted() {
    DispatcherOptions options = NextEpoch();
    options.workers_are_new = true;
    return options;
  }
};

TEST_F(AfterEach, StartsEachTaskWhenItsEarlierTaskHasSucceeded) {  // R170
  const uint32_t first = Submit(ExecSpec(), 4);
  Succeed(first, 1);
  const uint32_t second = Submit(After(first), 4);
  EXPECT_EQ(Started(second), List{1});
  Succeed(first, 3);
  EXPECT_EQ(Started(second), List{3});
  EXPECT_EQ(Progress(second).blocked(), 2u);
  durable_at_once = false;
  Succeed(first, 0);
  EXPECT_EQ(Started(second), List{});
  MakeDurable();
  EXPECT_EQ(Started(second), List{0});
}

TEST_F(AfterEach, CancelsTasksDownAChainWithTheReason) {  // R170
  const uint32_t first = Submit(ExecSpec(), 2);
  const uint32_t second = Submit(After(first), 3);
  const uint32_t third = Submit(After(second), 3);
  Fail(first, 1);
  EXPECT_EQ(Cancelled(second),
            (Reasons{{1, "task 2 of batch 1 failed"}, {2, "batch 1 has no task 3"}}));
  EXPECT_EQ(Cancelled(third), (Reasons{{1, "task 2 of batch 2 was cancelled"},
                                       {2, "task 3 of batch 2 was cancelled"}}));
  Succeed(first, 0);
  Succeed(second, 0);
  EXPECT_EQ(Started(third), List{0});
}

TEST_F(AfterEach, WaitsWhileBothBatchesAreStillSubmitted) {  // R170
  const uint32_t first = Open(ExecSpec());
  const uint32_t second = Open(After(first));
  StartBatch(first);
  StartBatch(second);
  Append(second, 0, 1);
  Append(first, 0, 2);
  Succeed(first, 1);
  Append(second, 1, 2);
  EXPECT_EQ(Started(second), List{1});
  EXPECT_EQ(Cancelled(second), Reasons{});
  Seal(first, 2);
  EXPECT_EQ(Cancelled(second), (Reasons{{2, "batch 1 has no task 3"}}));
}

TEST_F(AfterEach, MatchesTasksByTheirNumbers) {  // R170, R158
  pb::Spec retry = ExecSpec();
  *retry.mutable_numbers() = RangeOf(5, 8);
  const uint32_t first = Submit(retry, 3);
  pb::Spec follower = After(first);
  *follower.mutable_numbers() = RangeOf(4, 7);
  const uint32_t second = Submit(follower, 3);
  Succeed(first, 1);
  Fail(first, 0);
  EXPECT_EQ(Started(second), List{2});
  EXPECT_EQ(Cancelled(second),
            (Reasons{{0, "batch 1 has no task 4"}, {1, "task 5 of batch 1 failed"}}));
}

TEST_F(AfterEach, ARetryKeepsThePartnersOfItsNumbers) {  // R170
  const uint32_t first = Submit(ExecSpec(), 6);
  pb::Spec follower = After(first);
  *follower.mutable_partners() = RangeOf(4, 7);
  *follower.mutable_numbers() = RangeOf(2, 4);
  const uint32_t second = Submit(follower, 2);
  for (const uint64_t task : {0, 1, 2, 3, 5}) Succeed(first, task);
  Fail(first, 4);
  EXPECT_EQ(Started(second), List{1});
  EXPECT_EQ(Cancelled(second), (Reasons{{0, "task 5 of batch 1 failed"}}));
}

TEST_F(AfterEach, AfterARestartOnlyATaskWithACopyHoldsItsFollowerBack) {  // R193
  const uint32_t first = Submit(ExecSpec(), 2);
  const pb::TaskChunk copy = Chunks().at(0);
  const uint32_t second = Submit(After(first), 2);
  PipelineRig next(NextEpoch(), journal);
  next.workers_before = {1};
  next.Rejoin(*this, first, Ends(RangeOf(0, 2)));
  next.Rejoin(*this, second);
  next.Ready(2, 4);
  next.ReportHolding(2, {});
  EXPECT_EQ(next.Started(second), List{}) << "worker 1 may return";
  next.Hello(1, 1, {AsHeld(copy)});
  next.ReportHolding(2, {});
  next.ReportHolding(1, {.waiting = {copy}});
  EXPECT_EQ(next.Started(second), List{}) << "it has not dropped the chunk yet";
  next.Report(1, [&](pb::LeaseReport& report) {
    report.set_sequence(UINT64_MAX);
    report.add_running()->set_batch(first);
  });
  EXPECT_EQ(next.Started(second), List{1});
  next.ReportHolding(1, {});
  next.ReportHolding(2, {});
  EXPECT_EQ(next.Started(second), List{0});
}

TEST_F(AfterEach, AnUnblockedTaskWaitsForNothing) {  // R170
  const uint32_t first = Submit(ExecSpec(), 1);
  pb::Spec follower = After(first);
  *follower.mutable_unblocked() = RangeOf(3, 4);
  const uint32_t second = Submit(follower, 3);
  EXPECT_EQ(Started(second), List{2});
  EXPECT_EQ(Cancelled(second), (Reasons{{1, "batch 1 has no task 2"}}));
  EXPECT_EQ(Progress(second).blocked(), 1u);
}

TEST_F(AfterEach, CancelsTheRestWhenTheEarlierBatchIsCancelled) {  // R170
  const uint32_t first = Submit(ExecSpec(), 2);
  const uint32_t second = Open(After(first));
  Append(second, 0, 2);
  Succeed(first, 0);
  CancelBatch(first);
  pb::Ack ack;
  pb::BatchClosed& closed = *ack.add_closed();
  closed.set_batch(first);
  closed.set_cancelled(true);
  closed.set_ok(1);
  closed.set_cancelled_tasks(1);
  Ack(ack);
  StartBatch(second);
  EXPECT_EQ(Started(second), List{}) << "a copy may still use its grace period";  // R193
  ReportHolding(1, {});
  EXPECT_EQ(Started(second), List{0});
  EXPECT_EQ(Cancelled(second), (Reasons{{1, "task 2 of batch 1 was cancelled"}}));
}

TEST_F(AfterEach, ReadsTheEndsOfAnEndedBatchPageByPage) {  // R170, R75
  const uint32_t first = Submit(ExecSpec(), 4);
  Close(first, false, 2, 2);
  const uint32_t second = Submit(After(first), 4);
  pb::KnownFacts page = Ends(RangeOf(0, 1), RangeOf(1, 2));
  page.set_answered_through(2);
  Answer(first, 2, 2, page);
  EXPECT_EQ(Started(second), List{0});
  Answer(first, 2, 2, Ends(RangeOf(3, 4), RangeOf(2, 3)));
  EXPECT_EQ(Started(second), List{3});
  EXPECT_EQ(Cancelled(second).size(), 2u);
}

TEST_F(AfterEach, NeedsTheResultsOnlyIfSomeTasksHaveFailed) {  // R170
  const uint32_t good = Submit(ExecSpec(), 2);
  const uint32_t mixed = Submit(ExecSpec(), 2);
  Close(good, false, 2);
  Close(mixed, false, 1, 1);
  EXPECT_EQ(Started(Submit(After(good), 2)), (List{0, 1}));
  const uint32_t follower = Submit(After(mixed), 1);
  Answer(mixed, 1, 1);
  EXPECT_EQ(Cancelled(follower), (Reasons{{0, "the results of batch 2 were deleted"}}));
}

TEST_F(AfterEach, ReadsTheNumbersOfAForgottenBatchFromTheManifest) {  // R170, R135
  pb::Spec retry = ExecSpec();
  *retry.mutable_numbers() = RangeOf(2, 3);
  const uint32_t first = Submit(retry, 1);
  Close(first, false, 1);
  state.clear_batches();
  Tell();
  PipelineRig next(Restarted(), journal);
  next.Tell();
  next.Ready(1, 4);
  const uint32_t second = next.Open(After(first), 77);
  next.Append(second, 0, 2);
  next.StartBatch(second);
  next.Answer(first, 1, 0, Ends(RangeOf(0, 1)));
  EXPECT_EQ(next.Started(second), List{1});
  EXPECT_EQ(next.Cancelled(second), (Reasons{{0, "batch 1 has no task 1"}}));

  for (JournalRow& row : journal) row.batch = row.batch == first ? 0 : row.batch;  // deleted
  PipelineRig last(Restarted(), journal);
  const uint32_t third = last.Open(After(first), 77);
  last.Append(third, 0, 1);
  last.StartBatch(third);
  EXPECT_EQ(last.Cancelled(third), (Reasons{{0, "the results of batch 1 were deleted"}}));
}

TEST_F(AfterEach, StartsTheLongestOfTheReleasedTasksFirst) {  // R170, R140
  const uint32_t first = Submit(ExecSpec(), 4);
  for (const uint64_t task : {0, 1, 3}) Succeed(first, task);
  Started(first);
  const uint32_t second = Open(After(first));
  AppendCosts(second, 0, {1'000'000, 3'000'000, 9'000'000, 2'000'000});
  StartBatch(second);
  List order;
  for (const pb::TaskChunk& chunk : Chunks()) order.push_back(chunk.tasks().first());
  EXPECT_EQ(order, (List{1, 3, 0}));
}

TEST_F(AfterEach, AUserCancelsABlockedTask) {  // R170, R154
  const uint32_t first = Submit(ExecSpec(), 2);
  const uint32_t second = Submit(After(first), 2);
  Cancel(second, 0, 1);
  EXPECT_EQ(Cancelled(second), (Reasons{{0, ""}}));
  Succeed(first, 0);
  Succeed(first, 1);
  EXPECT_EQ(Started(second), List{1});
}

TEST_F(AfterEach, ACancelledTaskHaltsNothingEvenAfterARestart) {  // R170, R156
  const uint32_t first = Submit(ExecSpec(), 2);
  pb::Spec spec = After(first);
  spec.mutable_halt()->set_count(1);
  const uint32_t second = Submit(spec, 2);
  Fail(first, 0);
  EXPECT_EQ(Cancelled(second).size(), 1u);
  EXPECT_FALSE(Progress(second).has_halted());

  PipelineRig next(Restarted(), journal);
  next.Rejoin(*this, first, Ends(RangeOf(1, 2), RangeOf(0, 1)));
  next.Rejoin(*this, second, Ends({}, RangeOf(0, 1)));
  next.Ready(1, 4);
  EXPECT_EQ(next.Started(second), List{1});
}

TEST_F(AfterEach, ARestartLosesOnlyTasksThatMayHaveStarted) {  // R170, R151
  const uint32_t first = Submit(ExecSpec(), 4);
  const uint32_t second = Submit(After(first, true), 4);
  Succeed(first, 3);
  EXPECT_EQ(Started(second), List{3});
  Pause(second);
  Succeed(first, 1);
  EXPECT_EQ(Started(second), List{});

  PipelineRig next(Restarted(), journal);
  next.Rejoin(*this, first, Ends(RangeOf(1, 4)));
  next.Rejoin(*this, second);
  const auto lost = next.Finalise(second);
  ASSERT_EQ(lost.size(), 1u);
  EXPECT_EQ(lost[0].task(), 3u);
  EXPECT_EQ(lost[0].status(), pb::LOST);
  next.Resume(second);
  next.Ready(1, 8);
  EXPECT_EQ(next.Started(second), (List{1, 2}));
}

TEST_F(AfterEach, APauseTakesUnstartedTasksOutOfTheFrontier) {  // R170, R151
  const uint32_t first = Submit(ExecSpec(), 1);
  const uint32_t second = Submit(After(first, true), 1);
  Started(first);
  Succeed(first, 0);
  const auto chunks = Chunks();
  ASSERT_EQ(chunks.size(), 1u);
  Pause(second);
  ReportHolding(1, {.returned = chunks});

  PipelineRig next(Restarted(), journal);
  next.Rejoin(*this, first, Ends(RangeOf(0, 1)));
  next.Rejoin(*this, second);
  next.Resume(second);
  next.Ready(1, 8);
  EXPECT_EQ(next.Started(second), List{0});
}

TEST_F(AfterEach, RunsATaskAgainWhoseResultTheSinkHasLost) {  // R170, R110
  const uint32_t first = Submit(ExecSpec(), 2);
  const uint32_t second = Submit(After(first), 2);
  Succeed(first, 1);
  Succeed(second, 1);
  Started(second);
  ++sink_epoch;
  Rejoin(*this, first, Ends(RangeOf(1, 2)));
  Rejoin(*this, second);
  EXPECT_EQ(Started(second), List{1});
}

TEST(ManyBatches, ARestartAsksAboutUnstartedBatchesInPages) {  // R75
  std::vector<JournalRow> rows;
  constexpr uint32_t kLast = ventilator::kUnstartedAskedMax + 1;
  for (uint32_t batch = 1; batch <= kLast; ++batch) {
    pb::ManifestRecord record;
    record.set_batch(batch);
    record.mutable_opened()->set_token_low(batch);
    *record.mutable_opened()->mutable_spec() = SteeringRig::ExecSpec();
    rows.push_back({batch, batch, false, Frame::Own(record.SerializeAsString())});
  }
  SteeringRig rig(RigOptions(), rows);
  rig.Tell();
  rig.Pass(Millis(0));
  EXPECT_EQ(rig.FactsOf(kLast).batch(), 0u);
  rig.Rejoin(rig, 1);
  rig.Pass(Millis(0));
  EXPECT_EQ(rig.FactsOf(kLast).batch(), kLast);
}

}  // namespace
}  // namespace fanmill
