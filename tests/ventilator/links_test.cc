// The ventilator's rules for a worker whose chunks and results travel in flows.
#include "tests/ventilator/rig.h"

namespace fanmill {
namespace {

// One worker with one slot, which has finished its first chunk and is sending the results.
struct Delivering : Rig {
  explicit Delivering(uint64_t tasks = 1) {
    hosts[1] = "far";
    Tell();
    Ready(1, 1);
    batch = Batch(tasks);
    chunk = Chunks().at(0).chunk();
  }
  void Reports(int seconds = 1) {
    for (; seconds > 0; --seconds) {
      Pass(Seconds(1));
      if (sink_answers) Facts({});
      Report(1, [&](pb::LeaseReport& report) {
        pb::HeldChunk& held = *report.add_held();
        held.set_chunk(chunk);
        held.set_batch(batch);
        held.set_finished(true);
        held.set_is_sending(is_sending);
        *report.mutable_flow() = flow;
      });
    }
  }
  void Credit(uint64_t unsynced_rows = 0) {
    pb::Ack ack;
    ack.add_credits()->set_worker(1);
    ack.set_unsynced_rows(unsynced_rows);
    Ack(ack);
  }
  pb::Backlog& Backlog() {
    if (flow.backlogs().empty()) flow.add_backlogs()->set_batch(batch);
    return *flow.mutable_backlogs(0);
  }

  uint32_t batch = 0;
  uint64_t chunk = 0;
  pb::ResultFlow flow;
  bool is_sending = true;
  bool sink_answers = true;
};

TEST(Links, LeaveAWorkerItsTasksHoweverLongItsResultsMove) {  // R30
  Delivering rig;
  rig.Reports(300);
  EXPECT_EQ(rig.Counted("R31") + rig.Counted("redelivered"), 0u);
}

TEST(Links, AskForConfirmedResultsOnlyAfterTheDiskHasCaughtUp) {  // R31 R250
  Delivering rig;
  rig.Credit(3);
  EXPECT_EQ(rig.Sent(pb::Envelope::kCredit).size(), 1u);
  rig.is_sending = false;
  rig.Reports(20);
  EXPECT_EQ(rig.Counted("R31"), 0u);
  rig.ledger_sequence = 3;
  rig.Credit(5);
  rig.Reports(2);
  EXPECT_EQ(rig.Counted("R31"), 1u);
}

TEST(Links, TakeTheTasksOfAStalledFlowAndLogIt) {  // R32
  Delivering rig;
  rig.sink_answers = false;
  rig.Reports(10);
  rig.flow.set_stalled_us(Seconds(60).count());
  rig.sink_answers = true;
  rig.Reports(29);
  EXPECT_EQ(rig.Counted("R32"), 0u);
  rig.dispatcher->TakeNotices();
  rig.Reports(5);
  EXPECT_EQ(rig.Counted("R32"), 1u);
  EXPECT_EQ(rig.dispatcher->TakeNotices(),
            std::vector<std::string>{
                "worker w1 on far has lost 1 task of batch 1, because its results do not "
                "reach the sink. To check the network: fanmill doctor"});
}

TEST(Links, LogManyLossesInFewLines) {  // R33
  Delivering rig;
  rig.dispatcher->TakeNotices();
  for (int i = 0; i < 150; ++i) {
    rig.Report(1, [](pb::LeaseReport& report) { report.set_lane_through(UINT64_MAX); });
    rig.Pass(Millis(100));
  }
  EXPECT_GT(rig.Counted("R33"), 100u);
  EXPECT_EQ(rig.dispatcher->TakeNotices().size(), 2u);
}

TEST(Links, CountCreditsAsSignsOfLifeForALimitedTime) {  // R50
  Delivering rig;
  for (int second = 0; second < 40; ++second) {
    if (second == 30) {
      EXPECT_EQ(rig.Counted("R50"), 0u);
    }
    rig.Pass(Seconds(1));
    rig.Credit();
  }
  EXPECT_EQ(rig.Counted("R50"), 1u);
}

TEST(Links, WaitLongerForASilentWorkerOnlyAfterALateAnswer) {  // R254
  for (const bool is_late : {false, true}) {
    Delivering rig;
    rig.Backlog().set_bytes(1 << 20);
    rig.Reports(2);
    if (is_late) rig.Pass(Seconds(2));
    rig.Reports();
    rig.Pass(Seconds(7));
    EXPECT_EQ(rig.Counted("R50"), is_late ? 0u : 1u);
    rig.Pass(Seconds(30));
    EXPECT_EQ(rig.Counted("R50"), 1u);
  }
}

TEST(Links, DoubtNoOlderChunkIfTheLaneRefusesAMark) {  // R34 R218
  Rig rig;
  rig.Tell();
  const uint64_t lane = rig.Ready(1, 1);
  rig.Batch(1);
  rig.Pass(Seconds(2));
  ASSERT_FALSE(rig.Sent(pb::Envelope::kSlice).empty());
  rig.Handle(PeerId{Channel::kNet}, Undeliverable{{Channel::kLane, lane}, false});
  rig.Report(1, [](pb::LeaseReport&) {});
  EXPECT_EQ(rig.Counted("R34"), 0u);
}

TEST(Links, HoldBackOnlyTheBatchWithTheBacklog) {  // R251
  Delivering rig(100);
  rig.Backlog().set_tasks_max(0);
  rig.Reports();
  EXPECT_TRUE(rig.Chunks().empty());
  const uint32_t other = rig.Batch(1);
  const pb::TaskChunk quick = rig.Chunks().at(0);
  EXPECT_EQ(quick.batch(), other);
  rig.AckWhole({quick.chunk()});
  rig.Backlog().set_tasks_max(1);
  rig.Reports();
  EXPECT_EQ(Rig::Tasks(rig.Chunks()), std::vector<uint64_t>{1});
}

TEST(Links, ShowTheBytesAndTheRateWhileResultsMove) {  // R252
  Delivering rig;
  rig.Backlog().set_bytes(30 << 20);
  rig.flow.set_bytes_per_s(1'200'000);
  rig.Credit();
  rig.Reports();
  const pb::BatchProgress progress = rig.Progress(rig.batch);
  EXPECT_EQ(progress.waiting(),
            "finished results wait for the link to the sink: 30 MiB on far, moving at 9.6 Mbit/s");
  EXPECT_EQ(progress.wait_kind(), pb::WAIT_LINK);
  EXPECT_TRUE(progress.passing());
  rig.flow.set_stalled_us(Seconds(6).count());
  rig.Reports();
  EXPECT_FALSE(rig.Progress(rig.batch).has_full_link());
}

}  // namespace
}  // namespace fanmill
