// The times in a batch's report: the elapsed time through reboots and sleep, and the waits. R91,
// R273
#include "tests/controller/fixture.h"

namespace fanmill {
namespace {

class TimesTest : public ControllerTest {
 protected:
  enum Part { kVentilator = 1, kSink = 2, kWorker = 4 };

  void SetUp() override {
    unix_offset_ = Seconds(1'000'000);
    slept_ = Seconds(50);
    options_.clock = {5, [] { return unix_offset_; }, [] { return slept_; }};
    options_.host = "head";
    Boot();
    RunBatch(1);
    *ventilator_.mutable_heartbeat()->add_batches() = Progress(1);
    ventilator_.mutable_heartbeat()->add_ready()->set_incarnation(101);
    Pass(7);
  }

  // The parts that are not `silent` send two heartbeats in each second.
  void Pass(double seconds, int silent = 0) {
    for (int beat = 0; beat < 2 * seconds; ++beat) {
      Wait(Millis(500));
      if ((silent & kVentilator) == 0) Give(1, ventilator_);
      if ((silent & kSink) == 0) Give(2, sink_);
      if ((silent & kWorker) == 0) Give(101, worker_);
    }
  }

  void Restart(Duration down) {
    options_.last_alive = options_.clock.MomentOf(now_);
    now_ += down;
    Boot();
  }

  // The new clock shows less than the batch has run.
  void Reboot(Duration down, bool keeps_alive_file = true) {
    options_.last_alive = keeps_alive_file ? options_.clock.MomentOf(now_) : pb::Moment();
    unix_offset_ += now_ + down - Instant(Seconds(1));
    now_ = Instant(Seconds(1));
    slept_ = Duration{0};
    ++options_.clock.boot;
    Boot();
  }

  pb::BatchReport Report() {
    pb::Envelope command = Command(pb::Command::REPORT, 1);
    command.mutable_command()->set_skips_sink(true);
    answer_.Clear();
    Give(9, command);
    return answer_.report();
  }

  void End(Duration ago = {}) {
    pb::BatchSummary summary = Closed(1, 10);
    summary.set_end_age_us(ago.count());
    Summary(summary);
  }

  void CommitSlowly(uint64_t count, uint64_t us) {
    pb::SlowCommits& commits = *sink_.mutable_heartbeat()->mutable_commits();
    commits.set_count(commits.count() + count);
    commits.set_us(commits.us() + us);
    Pass(0.5);
  }

  uint64_t ElapsedMs() { return Report().summary().elapsed_us() / 1000; }

  // Lists the controller, the ventilator, the sink and the first worker.
  std::string SilentMs() {
    const pb::BatchReport report = Report();
    std::string text;
    for (const auto& server : report.servers())
      text += std::to_string(server.silent_us() / 1000) + " ";
    return text + std::to_string(report.workers(0).silent_us() / 1000);
  }

  static inline Duration unix_offset_;
  static inline Duration slept_;
  pb::Envelope ventilator_ = Beat(pb::VENTILATOR, 1);
  pb::Envelope sink_ = Beat(pb::SINK, 1);
  pb::Envelope worker_ = Beat(pb::WORKER, 101);
};

TEST_F(TimesTest, TheElapsedTimeAndTheDowntimeOutlastTwoReboots) {
  Reboot(Seconds(5));
  EXPECT_EQ(ElapsedMs(), 12'000);
  Pass(3);
  Reboot(Seconds(100));
  Pass(2);
  EXPECT_EQ(Ask(pb::Command::STATUS, 1).batches(0).age_us(), 117'000'000);
  End();
  EXPECT_EQ(ElapsedMs(), 117'000);
  EXPECT_EQ(SilentMs(), "105000 0 0 0");
  EXPECT_EQ(Report().servers(0).host(), "head");
  EXPECT_EQ(Report().workers(0).gone_us(), 0);
}

TEST_F(TimesTest, TheBookAloneGivesTheElapsedTimeOnAnotherMachine) {
  Reboot(Seconds(5), /*keeps_alive_file=*/false);
  EXPECT_EQ(ElapsedMs(), 12'000);
}

TEST_F(TimesTest, AStepOfTheWallClockWithinABootChangesNothing) {
  unix_offset_ += Seconds(3600);
  Restart(Seconds(1));
  EXPECT_EQ(ElapsedMs(), 8000);
  Reboot(Seconds(5));
  EXPECT_EQ(ElapsedMs(), 13'000);
  unix_offset_ -= Seconds(7200);
  Restart(Seconds(1));
  EXPECT_EQ(ElapsedMs(), 14'000);
}

TEST_F(TimesTest, AWallClockThatWentBackLosesOnlyTheDowntime) {
  Reboot(Seconds(-3600));
  Pass(1);
  EXPECT_EQ(ElapsedMs(), 8000);
}

TEST_F(TimesTest, TheRowOfAnOlderVersionGivesTheStartWithinItsBoot) {
  pb::BookRecord record;
  ASSERT_TRUE(record.ParseFromString(std::string(disk_.back().bytes.bytes)));
  ASSERT_TRUE(record.batch().has_start());
  record.mutable_batch()->clear_start();
  disk_.back().bytes = Frame::Own(record.SerializeAsString());
  Restart(Seconds(1));
  EXPECT_EQ(ElapsedMs(), 8000);
}

TEST_F(TimesTest, SleepCountsForTheBatchAndEndsNoLease) {
  slept_ += Seconds(600);
  Pass(1);
  EXPECT_EQ(ElapsedMs(), 608'000);
  EXPECT_EQ(SilentMs(), "600250 0 0 0");
  Pass(3, kWorker);
  slept_ += Millis(2200);
  Wait(Millis(100));
  Pass(0.5, kWorker);
  EXPECT_EQ(Counted("R16"), 0);
}

TEST_F(TimesTest, TheAccountOfAWorkerThatSleptCoversTheWholeBatch) {
  slept_ += Seconds(600);
  Pass(1);
  End();
  pb::Envelope beat = Account(101, 1);
  beat.mutable_heartbeat()->mutable_accounts(0)->set_window_us(8'000'000);
  Give(101, beat);
  EXPECT_EQ(Report().workers(0).account().window_us(), 608'000'000);
  EXPECT_EQ(Report().workers(0).account().waiting_us(), 2'400'000'000);
}

TEST_F(TimesTest, ABatchThatEndedBeforeTheRebootKeepsItsTimes) {
  Pass(2, kSink);
  Pass(1);
  End();
  const int64_t ended_unix_us = options_.clock.MomentOf(now_).unix_us();
  Reboot(Seconds(100'000));
  End();
  Pass(6, kWorker);
  EXPECT_EQ(ElapsedMs(), 10'000);
  EXPECT_EQ(SilentMs(), "0 0 2250 0");
  EXPECT_EQ(Report().ended_unix_us(), ended_unix_us);
}

TEST_F(TimesTest, OnlyTheDowntimeBeforeTheEndCounts) {
  Restart(Seconds(60));
  Pass(1);
  End(Seconds(58));
  EXPECT_EQ(ElapsedMs(), 10'000);
  EXPECT_EQ(SilentMs(), "2750 0 0 0");
}

TEST_F(TimesTest, AWorkerThatARebootHasEndedNeverOverlapsItsSuccessor) {
  Reboot(Seconds(5));
  Give(102, WorkerHello(102));
  worker_ = Beat(pb::WORKER, 102);
  for (int restarts = 0; restarts < 2; ++restarts) {
    Pass(1);
    EXPECT_EQ(Report().workers(0).gone_us(), 12'000'000);
    EXPECT_EQ(Report().workers(1).joined_us(), 12'000'000);
    Pass(6);
    Restart(Seconds(2));
  }
}

TEST_F(TimesTest, ASilenceCountsWhileItLastsAndThroughARestartOfTheServer) {
  Pass(0.5, kSink);
  Pass(1);
  EXPECT_EQ(SilentMs(), "0 0 0 0");
  Pass(3, kSink);
  EXPECT_EQ(SilentMs(), "0 0 2750 0");
  Pass(9, kSink);
  Give(2, Hello(pb::SINK, 2));
  sink_ = Beat(pb::SINK, 2);
  Pass(1.5, kVentilator);
  Pass(1);
  EXPECT_EQ(SilentMs(), "0 1750 11750 0");
}

TEST_F(TimesTest, APauseOfTheControllerIsNoSilenceOfTheOthers) {
  now_ += Seconds(2);
  Pass(1);
  EXPECT_EQ(SilentMs(), "2250 0 0 0");
}

TEST_F(TimesTest, AWorkerIsSilentUntilItReturnsHoweverLongThatTakes) {
  Pass(3, kWorker);
  EXPECT_EQ(SilentMs(), "0 0 0 2750");
  Pass(7, kWorker);
  EXPECT_EQ(SilentMs(), "0 0 0 0");  // `gone_us` covers it.
  Give(101, WorkerHello(101));
  EXPECT_EQ(SilentMs(), "0 0 0 9750");
  Pass(700, kWorker);
  Give(101, WorkerHello(101));
  EXPECT_EQ(SilentMs(), "0 0 0 709750");
}

TEST_F(TimesTest, AFullLinkIsNoSilence) {  // R254
  ventilator_.mutable_heartbeat()->set_sees_congestion(true);
  Pass(20, kWorker);
  Pass(1);
  EXPECT_EQ(SilentMs(), "0 0 0 0");
}

TEST_F(TimesTest, SlowCommitsCountUntilTheEnd) {  // R272
  CommitSlowly(3, 450'000);
  CommitSlowly(2, 300'000);
  End(Millis(250));
  CommitSlowly(2, 300'000);
  EXPECT_EQ(Report().servers(2).commits().count(), 4);
  EXPECT_EQ(Report().servers(2).commits().us(), 600'000);
}

TEST_F(TimesTest, SlowCommitsNeverExceedTheElapsedTime) {
  CommitSlowly(UINT64_MAX, UINT64_MAX);
  EXPECT_EQ(Report().servers(2).commits().us(), 7'500'000);
}

TEST_F(TimesTest, AnAccountSoFarDoesNotCompleteTheReport) {  // R270
  *worker_.mutable_heartbeat()->add_so_far() = Account(101, 1).heartbeat().accounts(0);
  Pass(1);
  End();
  EXPECT_EQ(Report().workers(0).so_far().window_us(), 1000);
  EXPECT_EQ(Report().missing_size(), 1);
  Give(101, Account(101, 1));
  EXPECT_TRUE(Report().complete());
  EXPECT_FALSE(Report().workers(0).has_so_far());
}

TEST_F(TimesTest, TheWaitForInputOutlastsTheVentilator) {  // R274
  ventilator_.mutable_heartbeat()->mutable_batches(0)->set_input_us(300);
  Pass(1);
  Give(1, Hello(pb::VENTILATOR, 2));
  ventilator_.set_epoch(2);
  Pass(1);
  EXPECT_EQ(Report().input_us(), 600);
}

TEST(SpanSum, CutsOnlyItsNewestSpansAtTheEnd) {
  control::SpanSum sum;
  for (size_t i = 0; i <= control::SpanSum::kSpansMax; ++i) {
    sum.Add({Instant(Seconds(i)), Instant(Seconds(i + 1)), 10}, Instant(Millis(500)));
  }
  EXPECT_EQ(sum.Until(kNever), 45);
  EXPECT_EQ(sum.Until(Instant{}), 5);
}

}  // namespace
}  // namespace fanmill
