// The events in a batch's report: workers that join, leave, die or fall silent. R144
#include "absl/strings/str_cat.h"
#include "tests/controller/fixture.h"

namespace fanmill {
namespace {

class AttendanceTest : public ControllerTest {
 protected:
  void SetUp() override {
    options_.clock.boot = 5;
    Boot();
  }

  static pb::Envelope DeathBy(uint64_t incarnation, const std::string& cause) {
    pb::Envelope death = Death(incarnation, true);
    death.mutable_heartbeat()->set_death(cause);
    return death;
  }

  // Worker 3 joins after 100 ms, worker 1 dies after 200 ms, and worker 2 leaves after 300 ms.
  void RunEventfulBatch() {
    RunBatch(2);
    Wait(Millis(100));
    Give(103, WorkerHello(103));
    Wait(Millis(100));
    Give(101, DeathBy(101, "signal 9"));
    Wait(Millis(100));
    Give(102, Leaving(Account(102, 1)));
    Wait(Millis(100));
  }

  pb::BatchReport EndBatch() {
    Summary(Closed(1, 10));
    return Ask(pb::Command::REPORT, 1).report();
  }

  static Lines EventLines(const pb::BatchReport& report) {
    constexpr const char* kKinds[] = {"joined", "left", "died", "silent"};
    Lines lines;
    for (const pb::WorkerEvent& event : report.events()) {
      lines.push_back(absl::StrCat(event.at_us() / 1000, " ms ", event.worker(), " ", event.name(),
                                   " ", kKinds[event.kind()], " ", event.death()));
    }
    return lines;
  }

  const Lines eventful_ = {"100 ms 3 box:103 joined ", "200 ms 1 box:101 died signal 9",
                           "300 ms 2 box:102 left "};
};

TEST_F(AttendanceTest, TheReportListsWorkersThatJoinedDiedAndLeft) {
  RunEventfulBatch();
  const pb::BatchReport report = EndBatch();
  EXPECT_EQ(EventLines(report), eventful_);
  ASSERT_EQ(report.workers_size(), 3);
  EXPECT_FALSE(report.workers(0).has_account());
  EXPECT_EQ(report.workers(0).slots(), 4u);
  EXPECT_EQ(report.workers(0).joined_us(), 0u);
  EXPECT_EQ(report.workers(0).gone_us(), 200'000u);
  EXPECT_EQ(report.workers(2).joined_us(), 100'000u);
  EXPECT_EQ(report.workers(2).gone_us(), 0u);
}

TEST_F(AttendanceTest, TheStatusShowsWhyAWorkerDied) {
  Assemble(3);
  Give(101, DeathBy(101, "signal 9\x1b"));
  Give(102, DeathBy(102, ""));
  Give(103, Leaving(Beat(pb::WORKER, 103)));
  Lines deaths;
  const pb::CommandReply status = Ask(pb::Command::STATUS);
  for (const pb::Member& member : status.members()) {
    if (member.role() == pb::WORKER) deaths.push_back(member.death());
  }
  EXPECT_EQ(deaths, (Lines{"signal 9\\x1b", "unknown cause", ""}));
}

TEST_F(AttendanceTest, ASilenceBeginsAtTheLastHeartbeatAndIsNoEventIfTheWorkerReturns) {
  RunBatch(3);
  Wait(Millis(100));
  Give(101, Beat(pb::WORKER, 101));
  FallSilent({101, 102});
  Give(102, WorkerHello(102, 2));
  EXPECT_EQ(EventLines(EndBatch()), (Lines{"100 ms 1 box:101 silent "}));
}

TEST_F(AttendanceTest, AWorkerThatLeavesAfterTheEndIsNoEvent) {
  RunBatch(1);
  Wait(Millis(100));
  Summary(Closed(1, 10));
  Wait(Millis(100));
  Give(101, Leaving(Account(101, 1)));
  const pb::BatchReport report = Ask(pb::Command::REPORT, 1).report();
  EXPECT_TRUE(report.final());
  EXPECT_EQ(EventLines(report), Lines{});
}

TEST_F(AttendanceTest, ARestartedControllerReadsTheEventsInItsBook) {
  RunEventfulBatch();
  Boot();
  VentilatorBeats();
  EXPECT_EQ(EventLines(EndBatch()), eventful_);
}

TEST_F(AttendanceTest, AfterARestartOfTheMachineEarlierEventsAreUnknown) {
  RunEventfulBatch();
  ++options_.clock.boot;
  Boot();
  VentilatorBeats();
  Wait(Millis(500));
  const pb::BatchReport report = EndBatch();
  EXPECT_EQ(report.workers_size(), 3);
  EXPECT_EQ(EventLines(report), Lines{});
}

TEST_F(AttendanceTest, AboveTheLimitDeathsTakePrecedence) {
  RunBatch(1);
  for (uint64_t incarnation = 200; incarnation < 200 + control::kEventsMax; ++incarnation) {
    Wait(Millis(1));
    Give(incarnation, WorkerHello(incarnation));
  }
  Wait(Millis(1));
  Give(101, DeathBy(101, "exit 1"));
  Wait(Millis(1));
  const pb::BatchReport report = EndBatch();
  const Lines lines = EventLines(report);
  ASSERT_EQ(report.events_size(), control::kEventsMax);
  EXPECT_EQ(report.events_omitted(), 1u);
  EXPECT_EQ(lines.front(), "1 ms 2 box:200 joined ");
  EXPECT_EQ(lines.back(), "65 ms 1 box:101 died exit 1");
}

}  // namespace
}  // namespace fanmill
