// Workers that leave without a request of the cluster.
#include "worker/departure.h"

#include "tests/worker/stage.h"

namespace fanmill {
namespace {

using worker::Departure;
using worker::DepartureOptions;
using worker::LifetimeInJob;

constexpr Instant kStart{Seconds(100)};

Departure Started(const DepartureOptions& options) {
  Departure departure(options);
  departure.Start(kStart);
  return departure;
}

TEST(Departure, NeverComesWithoutTimeLimits) {
  Departure departure = Started({});
  departure.SetBusy(kStart, true);
  departure.SetBusy(kStart, false);
  departure.OnStopSignal(kStart);
  EXPECT_EQ(departure.NextDeadline(), kNever);
  EXPECT_EQ(departure.TakeDue(kStart + Seconds(1'000'000)).wish, pb::RUN);
}

TEST(Departure, ComesOnceAfterTheControllerWasSilentForItsTimeout) {  // R130
  Departure departure = Started({.controller_timeout = Seconds(60)});
  departure.OnMessage(kStart + Seconds(50));
  EXPECT_EQ(departure.NextDeadline(), kStart + Seconds(110));
  EXPECT_EQ(departure.TakeDue(kStart + Seconds(109)).wish, pb::RUN);
  EXPECT_FALSE(departure.is_lost());
  const Departure::Reason reason = departure.TakeDue(kStart + Seconds(110));
  EXPECT_EQ(reason.wish, pb::KILL);
  EXPECT_EQ(reason.text,
            "no message from the controller or the ventilator for 1m (--controller-timeout)");
  EXPECT_TRUE(departure.is_lost());
  departure.OnMessage(kStart + Seconds(111));
  EXPECT_EQ(departure.NextDeadline(), kNever) << "it is too late for a message";
}

TEST(Departure, DoesNotCountAPauseOfTheProcess) {  // R55
  Departure departure = Started({.controller_timeout = Seconds(60), .idle_timeout = Seconds(30)});
  departure.ExtendDeadlines(Seconds(3600));
  EXPECT_EQ(departure.NextDeadline(), kStart + Seconds(3630));
}

TEST(Departure, CountsIdleTimeFromTheEndOfTheLastTask) {  // R130
  Departure departure = Started({.idle_timeout = Seconds(30)});
  EXPECT_EQ(departure.NextDeadline(), kStart + Seconds(30));
  departure.SetBusy(kStart + Seconds(10), true);
  EXPECT_EQ(departure.NextDeadline(), kNever);
  departure.SetBusy(kStart + Seconds(50), false);
  departure.SetBusy(kStart + Seconds(60), false);
  EXPECT_EQ(departure.NextDeadline(), kStart + Seconds(80));
  EXPECT_EQ(departure.TakeDue(kStart + Seconds(80)).wish, pb::DRAIN);
}

TEST(Departure, StopsWhatStillRunsWhenTheDrainTimeoutIsOver) {  // R130
  Departure departure = Started({.drain_timeout = Seconds(10)});
  EXPECT_EQ(departure.NextDeadline(), kNever);
  departure.OnStopSignal(kStart + Seconds(5));
  departure.OnStopSignal(kStart + Seconds(9));
  EXPECT_EQ(departure.NextDeadline(), kStart + Seconds(15)) << "the first signal counts";
  EXPECT_EQ(departure.TakeDue(kStart + Seconds(15)).wish, pb::KILL);
}

TEST(Departure, ComesAMinuteBeforeTheEndOfTheJob) {  // R130
  EXPECT_EQ(LifetimeInJob(Seconds(3600), 600), Seconds(540));
  EXPECT_EQ(LifetimeInJob(Seconds(300), 600), Seconds(300));
  EXPECT_EQ(LifetimeInJob(Seconds(3600), 20), Seconds(0));
  EXPECT_EQ(LifetimeInJob(Seconds(3600), -20), Seconds(0));
  EXPECT_EQ(LifetimeInJob(Seconds(3600), INT64_MAX), Seconds(3600));
}

SessionOptions OptionsWith(const DepartureOptions& departure) {
  SessionOptions options = StageOptions();
  options.departure = departure;
  return options;
}

TEST(SessionDeparture, EndsAWorkerThatNeverFoundItsController) {  // R130
  Stage stage(OptionsWith({.controller_timeout = Seconds(60)}));
  stage.Begin();
  stage.Wait(Seconds(59));
  EXPECT_EQ(stage.Counted("R130"), 0u);
  stage.Wait(Seconds(1));
  EXPECT_EQ(stage.Counted("R130"), 1u);
  stage.Hear(Channel::kExecutor, TasksStopped{0});
  EXPECT_TRUE(stage.session.Done());
  EXPECT_EQ(stage.session.ExitCode(), 5);
}

TEST(SessionDeparture, WaitsAsLongAsTheVentilatorReplies) {  // R130
  Stage stage(OptionsWith({.controller_timeout = Seconds(3)}));
  stage.Join();
  for (int second = 0; second < 10; ++second) {
    stage.Wait(Seconds(1));
    stage.HearReply([](pb::LeaseReply&) {});
  }
  EXPECT_EQ(stage.Counted("R130"), 0u);
  stage.Wait(Seconds(3));
  EXPECT_EQ(stage.SaidLocal<StopTasks>().size(), 1u);
}

TEST(SessionDeparture, DrainsAnIdleWorkerAndShowsIt) {  // R130
  Stage stage(OptionsWith({.idle_timeout = Seconds(2)}));
  stage.Join();
  stage.HearChunk(1, 0, 1);
  stage.HearSpec(1);
  stage.Wait(Seconds(3));
  EXPECT_EQ(stage.Counted("R130"), 0u) << "a task runs";
  stage.HearRan(0, 1, 0, 1, Millis(1));
  stage.HearVerdict(1, pb::DROP);
  stage.Wait(Millis(1999));
  EXPECT_FALSE(stage.Said(pb::Envelope::kHeartbeat).heartbeat().draining());
  stage.Wait(Millis(1));
  EXPECT_EQ(stage.SaidLocal<DrainSlots>().size(), 1u);
  EXPECT_TRUE(stage.Said(pb::Envelope::kHeartbeat).heartbeat().draining());
  EXPECT_EQ(stage.session.TakeNotices(),
            Lines{"taking no more tasks and leaving: no task for 2s (--idle-timeout)"});
}

TEST(SessionDeparture, GivesRunningTasksBackAfterTheDrainTimeout) {  // R130 R35
  Stage stage(OptionsWith({.drain_timeout = Seconds(2)}));
  stage.Join();
  stage.HearChunk(1, 0, 1);
  stage.HearSpec(1);
  stage.Hear(Channel::kPerson, StopAsked{1});
  stage.Wait(Millis(1'999));
  EXPECT_EQ(stage.Counted("R101"), 0u);
  stage.Wait(Millis(1));
  EXPECT_EQ(stage.SaidLocal<StopTasks>().size(), 1u);
  stage.HearOutcome(0, Outcome(1, 0, pb::CANCELLED));
  EXPECT_EQ(Stage::Text(stage.Said(pb::Envelope::kLeaseReport).lease_report()),
            "held 1 finished returned [0,1) stopped [0,1); through 1 draining");
}

}  // namespace
}  // namespace fanmill
