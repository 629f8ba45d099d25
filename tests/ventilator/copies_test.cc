// Tasks that may run in two places, patience with silent workers, and tasks that may not run again.
#include <cerrno>

#include "tests/ventilator/rig.h"

namespace fanmill {
namespace {

// Reports the chunk's first task as running for `age`, in answer to every question so far.
void ReportRunning(Rig& rig, uint64_t worker, const pb::TaskChunk& chunk, Duration age,
                   bool has_begun = true) {
  rig.Report(worker, [&](pb::LeaseReport& report) {
    report.set_sequence(UINT32_MAX);
    pb::HeldChunk& held = *report.add_held();
    held.set_chunk(chunk.chunk());
    held.set_batch(chunk.batch());
    pb::RunningTask& running = *report.add_running();
    running.set_chunk(chunk.chunk());
    running.set_slot(1);
    running.set_has_not_begun(!has_begun);
    running.set_batch(chunk.batch());
    running.set_task(chunk.tasks().first());
    running.set_age_us(static_cast<uint64_t>(age.count()));
  });
}

void ReportIdle(Rig& rig, uint64_t worker) {
  rig.Report(worker, [](pb::LeaseReport& report) { report.set_sequence(UINT32_MAX); });
}

pb::HeldChunk Unfinished(const pb::TaskChunk& chunk) {
  pb::HeldChunk held;
  held.set_chunk(chunk.chunk());
  held.set_batch(chunk.batch());
  *held.mutable_tasks() = chunk.tasks();
  return held;
}

bool KeepsOpen(Rig& rig, uint32_t batch) {
  rig.Sent(pb::Envelope::kFactsRequest);
  rig.Pass(Millis(600));
  return rig.FactsOf(batch).keep_open();
}

// Worker 1 has fallen silent with the only task, and worker 2 has a second copy since then.
struct TwoCopies {
  explicit TwoCopies(bool has_begun = true) {
    rig.Tell();
    rig.Ready(1, 1);
    batch = rig.Batch(1);
    first = rig.Chunks().at(0);
    ReportRunning(rig, 1, first, Millis(1));
    rig.Pass(Seconds(6));
    rig.Ready(2, 1);
    second = rig.Chunks().at(0);
    rig.Pass(Seconds(1));
    ReportRunning(rig, 2, second, Seconds(1), has_begun);
  }
  Rig rig;
  uint32_t batch;
  pb::TaskChunk first, second;
};

TEST(Copies, StartOnlyAfterTheSinkHasAgreedToKeepTheBatchOpen) {  // R148
  Rig rig;
  rig.confirms_keep_open = false;
  rig.Tell();
  rig.Ready(1, 1);
  const uint32_t batch = rig.Batch(1);
  EXPECT_FALSE(KeepsOpen(rig, batch)) << "a batch without a loss ends as soon as it can";
  rig.Chunks();
  rig.Pass(Seconds(6));
  rig.Ready(2, 1);
  EXPECT_TRUE(KeepsOpen(rig, batch));
  EXPECT_TRUE(rig.Chunks().empty());
  pb::KnownFacts known;
  known.set_batch(batch);
  rig.Facts(known);
  EXPECT_EQ(rig.Chunks().size(), 1u);
}

TEST(Copies, TheEarlierOneStopsWhenItsWorkerReturns) {  // R149
  TwoCopies two;
  Rig& rig = two.rig;
  EXPECT_EQ(rig.Counted("R149"), 0u);
  rig.Hello(1, 1, {Unfinished(two.first)});
  ReportRunning(rig, 1, two.first, Seconds(7));
  const pb::LeaseReply reply = rig.Reply();
  ASSERT_EQ(reply.stop_size(), 1);
  EXPECT_EQ(reply.stop(0).chunk(), two.first.chunk());
  ReportRunning(rig, 2, two.second, Seconds(1));
  EXPECT_EQ(rig.Counted("R149"), 1u);
}

TEST(Copies, TheEarlierOneStopsOnlyIfTheLaterOneHasBegun) {  // R149
  for (const pb::Status end : {pb::NOT_STARTED, pb::FAILED, pb::OK}) {
    TwoCopies two(false);
    Rig& rig = two.rig;
    EXPECT_TRUE(two.second.may_be_copy() && !two.first.may_be_copy());
    rig.Hello(1, 1, {Unfinished(two.first)});
    ReportRunning(rig, 1, two.first, Seconds(7));
    pb::Ack ack;
    PackDeltas({two.second.chunk()}, ack.mutable_whole());
    if (end != pb::OK) *ack.add_failed() = Rig::Failure(two.second, 0, 0, end);
    rig.Ack(ack);
    ReportRunning(rig, 1, two.first, Seconds(7));
    EXPECT_EQ(rig.Counted("R149"), end == pb::NOT_STARTED ? 0u : 1u) << end;
  }
}

TEST(Copies, TheLaterOneKeepsTheTaskAfterARestartWhicheverReturnsFirst) {  // R149
  const TwoCopies two;
  DispatcherOptions options = RigOptions();
  options.epoch = kEpoch + 1;
  Rig rig(options, two.rig.journal);
  rig.Tell();
  pb::KnownFacts known;
  known.set_batch(two.batch);
  known.set_answered_through(1);
  rig.Facts(known);
  rig.Echo(rig.Hello(1, 1, {Unfinished(two.first)}).lane());
  rig.Hello(2, 1, {Unfinished(two.second)});
  ReportRunning(rig, 2, two.second, Seconds(1));
  ReportRunning(rig, 1, two.first, Seconds(7));
  EXPECT_EQ(rig.Reply().stop_size(), 1);
  rig.Report(1, [&](pb::LeaseReport& report) { report.set_lane_through(two.first.chunk()); });
  EXPECT_TRUE(rig.Chunks().empty());
  EXPECT_EQ(rig.Progress(two.batch).outstanding(), 1u);
}

TEST(Copies, NoneStopsIfTheSilentWorkerStartedItsCopyLater) {  // R149
  TwoCopies two;
  two.rig.Hello(1, 1, {Unfinished(two.first)});
  ReportRunning(two.rig, 1, two.first, Millis(500));
  ReportRunning(two.rig, 2, two.second, Seconds(1));
  EXPECT_EQ(two.rig.Counted("R149"), 0u);
}

TEST(Copies, KeepTheBatchOpenUntilTheLastOneHasEnded) {  // R148, R281
  TwoCopies two;
  Rig& rig = two.rig;
  pb::KnownFacts known;  // the result of the first copy has arrived after all
  known.set_batch(two.batch);
  RangeSet ok;
  ok.Add(0);
  *known.mutable_ok() = ok.Pack();
  rig.Facts(known);
  ReportRunning(rig, 2, two.second, Seconds(1));
  EXPECT_EQ(rig.Counted("R149"), 0u);
  EXPECT_TRUE(KeepsOpen(rig, two.batch));
  EXPECT_EQ(rig.Progress(two.batch).waiting(),
            "all tasks have ended; waiting for a second copy of a task on worker w2 on ");
  ReportIdle(rig, 2);
  EXPECT_FALSE(KeepsOpen(rig, two.batch));
  EXPECT_TRUE(rig.Progress(two.batch).late_copies().starts_with("task 1 ran twice"));
}

TEST(Copies, AreNotLateIfTheirOwnResultOvertakesAReport) {  // R281
  TwoCopies two;
  two.rig.AckWhole({two.second.chunk()});
  ReportRunning(two.rig, 2, two.second, Seconds(1));
  EXPECT_EQ(two.rig.Progress(two.batch).late_copies(), "");
}

TEST(Callers, AreStuckOnlyIfEachRunningTaskMayWaitForABatch) {  // R198
  Rig rig;
  rig.Tell();
  const uint64_t first_lane = rig.Ready(1, 1);
  rig.Ready(2, 1);
  pb::Spec spec;
  spec.set_handler("exec");
  spec.set_caller(rig.Batch(2, "exec"));
  const std::vector<pb::TaskChunk> chunks = rig.Chunks();
  ASSERT_EQ(chunks.size(), 2u);
  for (const pb::WaitKind kind : {pb::WAIT_NONE, pb::WAIT_OTHER}) {
    const uint32_t inner = rig.Open(spec);
    rig.Append(inner, 0, 1);
    rig.Seal(inner, 1);
    rig.StartBatch(inner);
    EXPECT_EQ(rig.Progress(spec.caller()).wait_kind(), pb::WAIT_NONE);
    for (int second = 0; second < 8; ++second) {
      for (const pb::TaskChunk& chunk : chunks)
        ReportRunning(rig, chunk.lane() == first_lane ? 1 : 2, chunk, Seconds(second));
      rig.Pass(Seconds(1));
    }
    EXPECT_EQ(rig.Progress(spec.caller()).wait_kind(), kind);
  }
}

TEST(Copies, DoNotKeepTheBatchOpenOnAWorkerThatIsStillSilent) {  // R148, R149
  TwoCopies two;
  Rig& rig = two.rig;
  rig.AckWhole({two.second.chunk()});
  ReportIdle(rig, 2);
  EXPECT_FALSE(KeepsOpen(rig, two.batch));
  rig.Close(two.batch, false, 1);
  rig.Hello(1, 1, {Unfinished(two.first)});
  ReportRunning(rig, 1, two.first, Seconds(8));
  EXPECT_EQ(rig.Reply().stop_size(), 1);
}

// Worker 1 has run the only task for `age`, and falls silent.
pb::TaskChunk FallSilentAfter(Rig& rig, Duration age) {
  rig.Tell();
  rig.Ready(1, 1);
  rig.Batch(1);
  pb::TaskChunk chunk = rig.Chunks().at(0);
  ReportRunning(rig, 1, chunk, age);
  return chunk;
}

TEST(Patience, IsAQuarterOfTheRunTimeAndTenMinutesAtMost) {  // R150
  for (const auto& [age, patience] : {std::pair(10, 5), {120, 30}, {36000, 600}}) {
    Rig rig;
    FallSilentAfter(rig, Seconds(age));
    rig.Pass(Seconds(patience) - Millis(100));
    EXPECT_EQ(rig.Counted("redelivered"), 0u) << age;
    rig.Pass(Seconds(1));
    EXPECT_EQ(rig.Counted("redelivered"), 1u) << age;
    EXPECT_EQ(rig.Counted("R50"), 1u) << age;
  }
}

TEST(Patience, LetsAWorkerThatReturnsKeepItsTask) {  // R150
  Rig rig;
  const pb::TaskChunk chunk = FallSilentAfter(rig, Seconds(3600));
  rig.Pass(Seconds(20));
  EXPECT_TRUE(rig.Progress(1).waiting().starts_with("no contact with worker w1"));
  rig.Ready(2, 1);
  EXPECT_EQ(rig.Hello(1, 1, {Unfinished(chunk)}).verdicts(0).kind(), pb::ADOPT);
  EXPECT_TRUE(rig.Chunks().empty());
  EXPECT_EQ(rig.Counted("redelivered"), 0u);
}

TEST(Patience, EndsWhenANewWorkerTakesTheSilentOnesName) {  // R150
  Rig rig;
  FallSilentAfter(rig, Seconds(3600));
  rig.Pass(Seconds(20));
  rig.FromWorker(2, [](pb::Envelope& e) {
    e.mutable_lease_hello()->set_name("w1");
    e.mutable_lease_hello()->set_slots(1);
  });
  rig.Pass(Seconds(1));
  EXPECT_EQ(rig.Counted("redelivered"), 1u);
}

uint32_t BatchWithoutRerun(Rig& rig, uint64_t tasks) {
  pb::Spec spec;
  spec.set_handler("noop");
  spec.set_no_rerun(true);
  spec.set_expected_us(1);
  const uint32_t batch = rig.Open(spec);
  rig.Append(batch, 0, tasks);
  rig.Seal(batch, tasks);
  rig.StartBatch(batch);
  return batch;
}

TEST(NoRerun, LosesTheTasksOfASilentWorkerAndNoOthers) {  // R151
  Rig rig;
  rig.Tell();
  rig.Ready(1, 2);
  const uint32_t batch = BatchWithoutRerun(rig, 100);
  EXPECT_EQ(Rig::Tasks(rig.Chunks()), (std::vector<uint64_t>{0, 1})) << "none waits in a worker";
  rig.Pass(Seconds(6));
  const pb::BatchFacts facts = rig.FactsOf(batch);
  ASSERT_EQ(facts.finalise_size(), 2);
  EXPECT_EQ(facts.finalise(0).status(), pb::LOST);
  EXPECT_EQ(facts.finalise(0).cause(),
            "the contact with its worker was lost, and --no-rerun forbids a second start");
  rig.Ready(2, 1);
  EXPECT_EQ(Rig::Tasks(rig.Chunks()), std::vector<uint64_t>{2});
}

// Returns the grants for a hello of worker 1, which has one slot and holds no chunk.
std::vector<pb::Envelope> HelloInRound(Rig& rig, uint64_t round, uint64_t newest_chunk = 0) {
  rig.FromWorker(1, [&](pb::Envelope& e) {
    pb::LeaseHello& hello = *e.mutable_lease_hello();
    hello.set_slots(1);
    hello.add_handlers("noop");
    hello.set_revision(kRevision);
    hello.set_round(round);
    hello.set_newest_chunk(newest_chunk);
  });
  return rig.Sent(pb::Envelope::kLeaseGrant);
}

// The worker's lane is of round 2, and task 0 was sent on it.
class HelloRounds : public testing::Test {
 protected:
  HelloRounds() {
    rig_.Tell();
    rig_.Echo(HelloInRound(rig_, 2).at(0).lease_grant().lane());
    batch_ = BatchWithoutRerun(rig_, 100);
    sent_ = rig_.Chunks().at(0);
  }

  int CountLost() {
    rig_.Pass(Seconds(1));
    return rig_.FactsOf(batch_).finalise_size();
  }

  Rig rig_;
  uint32_t batch_ = 0;
  pb::TaskChunk sent_;
};

TEST_F(HelloRounds, ReturnATaskThatTheWorkerHasNotReceived) {  // R276
  const pb::LeaseGrant grant = HelloInRound(rig_, 3, sent_.chunk() - 1).at(0).lease_grant();
  EXPECT_EQ(grant.round(), 3u);
  EXPECT_NE(grant.lane(), sent_.lane());
  rig_.Echo(grant.lane());
  EXPECT_EQ(Rig::Tasks(rig_.Chunks()), std::vector<uint64_t>{0});
  EXPECT_EQ(CountLost(), 0);
}

TEST_F(HelloRounds, LoseATaskThatTheWorkerMayHaveStarted) {  // R276
  HelloInRound(rig_, 3, sent_.chunk());
  EXPECT_EQ(CountLost(), 1);
}

TEST_F(HelloRounds, ProveNothingAboutAnOlderWorker) {  // R276
  HelloInRound(rig_, 0);
  EXPECT_EQ(CountLost(), 1);
}

TEST_F(HelloRounds, KeepTheLaneIfAHelloArrivesLate) {  // R276
  EXPECT_TRUE(HelloInRound(rig_, 1).empty());
  EXPECT_TRUE(HelloInRound(rig_, 2).empty());
  EXPECT_EQ(CountLost(), 0);
  EXPECT_TRUE(rig_.Chunks().empty());
}

TEST_F(HelloRounds, KeepATaskThatAReportOfAnEarlierRoundLacks) {  // R276
  for (const uint64_t round : {1u, 2u}) {
    rig_.Report(1, [&](pb::LeaseReport& report) {
      report.set_round(round);
      report.set_lane_through(sent_.chunk());
    });
    EXPECT_EQ(rig_.Counted("R33"), round - 1);
  }
}

TEST(NoRerun, SendsNoTaskAfterTheEchoOfAnEarlierRound) {  // R276
  Rig rig;
  rig.Tell();
  BatchWithoutRerun(rig, 100);
  const uint64_t lane = HelloInRound(rig, 1).at(0).lease_grant().lane();
  rig.Pass(Millis(0));
  pb::Ack late;
  late.add_probes()->set_lane(lane);
  late.mutable_probes(0)->set_nonce(rig.Sent(pb::Envelope::kProbe).at(0).probe().nonce());
  ASSERT_EQ(HelloInRound(rig, 2).at(0).lease_grant().lane(), lane);
  rig.Ack(late);
  EXPECT_TRUE(rig.Chunks().empty());
  rig.Echo(lane);
  EXPECT_EQ(Rig::Tasks(rig.Chunks()), std::vector<uint64_t>{0});
}

TEST(NoRerun, LosesOnlyTasksThatWereHandedOutBeforeARestart) {  // R151
  Rig before;
  before.Tell();
  before.Ready(1, 2);
  const uint32_t batch = BatchWithoutRerun(before, 100);
  DispatcherOptions options = RigOptions();
  options.epoch = kEpoch + 1;
  options.workers_are_new = true;
  Rig rig(options, before.journal);
  rig.Tell();
  pb::KnownFacts known;
  known.set_batch(batch);
  known.set_answered_through(100);
  rig.Facts(known);
  rig.Pass(Millis(100));
  EXPECT_EQ(rig.FactsOf(batch).finalise_size(), 2);
  rig.Ready(2, 1);
  EXPECT_EQ(Rig::Tasks(rig.Chunks()), std::vector<uint64_t>{2});
}

TEST(NoRerun, LosesNoTaskThatWasReturnedInAShutdown) {  // R151
  Rig before;
  before.Tell();
  before.Ready(1, 1);
  const uint32_t batch = BatchWithoutRerun(before, 100);
  const pb::TaskChunk chunk = before.Chunks().at(0);
  before.state.set_wish(pb::DRAIN);
  before.Tell();
  before.Report(1, [&](pb::LeaseReport& report) {
    pb::HeldChunk& held = *report.add_held();
    held.set_chunk(chunk.chunk());
    held.mutable_returned()->add_step(0);
    held.mutable_returned()->add_step(1);
  });
  DispatcherOptions options = RigOptions();
  options.epoch = kEpoch + 1;
  Rig rig(options, before.journal);
  rig.Tell();
  pb::KnownFacts known;
  known.set_batch(batch);
  known.set_answered_through(100);
  rig.Facts(known);
  rig.Ready(2, 1);
  EXPECT_EQ(Rig::Tasks(rig.Chunks()), std::vector<uint64_t>{0});
}

TEST(NoRerun, StartsNoTaskThatAnEarlierVentilatorMayHavePassedOn) {  // R151
  for (const bool is_returned : {true, false}) {
    Rig before;
    before.Tell();
    before.Ready(1, 1);
    const uint32_t batch = BatchWithoutRerun(before, 100);
    const pb::TaskChunk chunk = before.Chunks().at(0);
    pb::HeldChunk held = Unfinished(chunk);
    held.set_finished(true);
    pb::KnownFacts known;
    known.set_batch(batch);
    known.set_answered_through(100);
    if (is_returned) {
      held.mutable_returned()->add_step(0);
      held.mutable_returned()->add_step(1);
    } else {
      *known.add_attempts() = Rig::Failure(chunk, 0, 0, pb::NOT_STARTED);
      known.mutable_attempts(0)->set_host_error(ENOENT);
    }
    DispatcherOptions options = RigOptions();
    options.epoch = kEpoch + 1;
    Rig rig(options, before.journal);
    rig.hosts = {{1, "h1"}, {2, "h2"}};
    rig.Tell();
    rig.Facts(known);
    rig.Hello(1, 1, {held});
    rig.Facts(known);
    rig.Ready(2, 1);
    EXPECT_EQ(Rig::Tasks(rig.Chunks()), std::vector<uint64_t>{1}) << is_returned;
  }
}

TEST(NoRerun, IsConfirmedToTheSubmitter) {  // R151
  Rig rig;
  rig.Tell();
  rig.Say(rig.client, pb::CLIENT, 1, [](pb::Envelope& e) {
    e.mutable_open_batch()->set_token_low(1);
    e.mutable_open_batch()->mutable_spec()->set_handler("noop");
    e.mutable_open_batch()->mutable_spec()->set_no_rerun(true);
  });
  EXPECT_TRUE(rig.Sent(pb::Envelope::kBatchOpened).at(0).batch_opened().no_rerun());
}

TEST(NoRerun, ExcludesRetries) {  // R151
  Rig rig;
  pb::Spec spec;
  spec.set_handler("noop");
  spec.set_no_rerun(true);
  spec.set_retries(1);
  EXPECT_EQ(rig.Open(spec), 0u);
}

}  // namespace
}  // namespace fanmill
