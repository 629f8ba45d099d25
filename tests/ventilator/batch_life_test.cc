// A batch from its start to its end, as the ventilator sees it.
#include "tests/ventilator/rig.h"

namespace fanmill {
namespace {

TEST(BatchLife, HandsOutNothingBeforeTheStart) {  // R91
  Rig rig;
  rig.Tell();
  rig.Ready(1);
  const uint32_t batch = rig.Open();
  rig.Append(batch, 0, 5);
  rig.Pass(Millis(500));
  EXPECT_TRUE(rig.Chunks().empty());
  rig.StartBatch(batch);
  const auto opens = rig.Sent(pb::Envelope::kBatchOpen);
  ASSERT_EQ(opens.size(), 1u);
  EXPECT_EQ(opens[0].batch_open().batch(), batch);
  EXPECT_EQ(rig.Chunks().size(), 2u);
  rig.Tell();
  EXPECT_TRUE(rig.Sent(pb::Envelope::kBatchOpen).empty());
  EXPECT_TRUE(rig.Progress(batch).started());
}

TEST(BatchLife, HandsOutNothingMoreOfACancelledBatch) {  // R92
  Rig rig;
  rig.Tell();
  rig.Ready(1);
  const uint32_t batch = rig.Batch(10);
  const auto chunks = rig.Chunks();
  rig.CancelBatch(batch);
  rig.AckWhole({chunks.at(0).chunk()});
  rig.Report(1, [](pb::LeaseReport&) {});
  EXPECT_TRUE(rig.Chunks().empty());
  EXPECT_EQ(rig.Counted("R92"), 1u);
  EXPECT_EQ(rig.Progress(batch).outstanding(), 0u);
}

TEST(BatchLife, TellsThroughWhichTaskAllHaveEnded) {
  Rig rig;
  rig.Tell();
  rig.Ready(1, 3);
  const uint32_t batch = rig.Batch(10);
  const auto chunks = rig.Chunks();
  ASSERT_GE(chunks.size(), 3u);
  ASSERT_EQ(Rig::Tasks({chunks[0], chunks[1], chunks[2]}), (std::vector<uint64_t>{0, 1, 2}));
  rig.AckWhole({chunks[1].chunk()});
  EXPECT_EQ(rig.Progress(batch).ended_through(), 0u);
  rig.AckWhole({chunks[0].chunk()});
  EXPECT_EQ(rig.Progress(batch).ended_through(), 2u);
}

TEST(BatchLife, ReportsTheMeanRunTimeOfItsTasks) {
  Rig rig;
  rig.Tell();
  rig.Ready(1);
  const uint32_t batch = rig.Batch(10);
  const auto chunks = rig.Chunks();
  EXPECT_EQ(rig.Progress(batch).cost_us(), 0u) << "no task has ended";
  rig.Finish(1, chunks.at(0), 40'000);
  EXPECT_EQ(rig.Progress(batch).cost_us(), 40'000u);
}

TEST(BatchLife, TellsWorkersToDropChunksOfADeadBatch) {  // R93, R36
  Rig rig;
  rig.Tell();
  rig.Ready(1);
  const uint32_t batch = rig.Batch(10);
  const auto chunks = rig.Chunks();
  rig.CancelBatch(batch);
  rig.sent.clear();
  rig.Report(1, [&](pb::LeaseReport& report) { report.add_held()->set_chunk(chunks[0].chunk()); });
  EXPECT_EQ(rig.Reply().verdicts(0).kind(), pb::DROP);
}

TEST(BatchLife, SharesLanesRoundRobinByChunk) {  // R94
  Rig rig;
  rig.Tell();
  const uint32_t first = rig.Batch(50);
  const uint32_t second = rig.Batch(50);
  rig.Ready(1, 4);
  std::map<uint32_t, int> chunks;
  for (const pb::TaskChunk& chunk : rig.Chunks()) ++chunks[chunk.batch()];
  EXPECT_EQ(chunks[first], 2);
  EXPECT_EQ(chunks[second], 2);
}

TEST(BatchLife, EachReasonForWaitingHasAKind) {  // R152
  Rig rig;
  rig.Tell();
  const uint32_t batch = rig.Open();
  rig.StartBatch(batch);
  EXPECT_EQ(rig.Progress(batch).wait_kind(), pb::WAIT_SUBMITTER);
  rig.Append(batch, 0, 5);
  EXPECT_EQ(rig.Progress(batch).wait_kind(), pb::WAIT_SERVER);
  rig.Ack({});
  EXPECT_EQ(rig.Progress(batch).wait_kind(), pb::WAIT_NO_WORKER);
  rig.Ready(1);
  EXPECT_EQ(rig.Progress(batch).wait_kind(), pb::WAIT_NONE);
  rig.sink_room = 0;
  rig.Ack({});
  EXPECT_EQ(rig.Progress(batch).wait_kind(), pb::WAIT_SINK_DISK);
  rig.sink_full = "no space";
  rig.Facts({});
  EXPECT_EQ(rig.Progress(batch).wait_kind(), pb::WAIT_SINK_FULL);
}

TEST(BatchLife, ABatchWhoseHandlerNobodyOffersWaitsAndBlocksNone) {  // R94
  Rig rig;
  rig.Tell();
  rig.Ready(1, 2, {"noop"});
  const uint32_t strange = rig.Batch(5, "render");
  const uint32_t plain = rig.Batch(2);
  for (const pb::TaskChunk& chunk : rig.Chunks()) EXPECT_EQ(chunk.batch(), plain);
  EXPECT_EQ(rig.Progress(strange).waiting(),
            "waiting for workers with handler 'render': none is ready");
  EXPECT_EQ(rig.Progress(plain).waiting(), "");
  rig.Ready(2, 1, {"render"});
  EXPECT_EQ(rig.Chunks().at(0).batch(), strange);
}

TEST(BatchLife, SaysWhatAHungryBatchWaitsForOnceItHasStarted) {
  Rig rig;
  rig.Tell();
  rig.Ready(1);
  pb::Spec spec;
  spec.set_handler("noop");
  spec.set_min_workers(3);
  const uint32_t barrier = rig.Open(spec);
  EXPECT_EQ(rig.Progress(barrier).waiting(), "") << "the controller says why it does not start";
  rig.StartBatch(barrier);
  EXPECT_EQ(rig.Progress(barrier).waiting(), "waiting for more tasks from the submitter");
}

TEST(BatchLife, TellsWorkersWhichBatchesRanDry) {
  Rig rig;
  rig.Tell();
  rig.Ready(1, 2);
  const uint32_t batch = rig.Batch(3);
  const auto chunks = rig.Chunks();
  rig.sent.clear();
  rig.AckWhole({chunks.at(0).chunk()});
  EXPECT_EQ(rig.Chunks().size(), 1u);
  const pb::LeaseReply dry = rig.Reply();
  ASSERT_EQ(dry.dry().step_size(), 2);
  EXPECT_EQ(dry.dry().step(0), batch);
  rig.Report(1, [&](pb::LeaseReport& report) {  // one is lost: no longer dry
    report.set_lane_through(chunks[1].chunk());
  });
  rig.Ready(2, 2);
  rig.Batch(0);
  rig.Pass(Millis(100));
  EXPECT_EQ(rig.Counted("R33"), 1u);
}

TEST(BatchLife, ForgetsTheOldestEndedBatchesAboveTheLimit) {
  DispatcherOptions options = RigOptions();
  options.closed_kept_max = 2;
  Rig rig(options);
  rig.Tell();
  for (int i = 0; i < 4; ++i) rig.Close(rig.Batch(0), false, 0);
  rig.Handle(PeerId{Channel::kSignal}, Signal{});
  rig.Sent(pb::Envelope::kHeartbeat);
  rig.Handle(PeerId{Channel::kSignal}, Signal{});
  rig.Pass(Seconds(1));
  const pb::Heartbeat heartbeat = rig.Heartbeat();
  ASSERT_EQ(heartbeat.batches_size(), 2);
  EXPECT_EQ(heartbeat.batches(0).batch(), 3u);
}

std::vector<uint32_t> Forgotten(Rig& rig) {
  std::vector<uint32_t> batches;
  for (const Outgoing& outgoing : rig.sent) {
    const auto* forget = std::get_if<JournalForget>(&outgoing.message);
    if (forget != nullptr) batches.push_back(forget->batch);
  }
  return batches;
}

TEST(BatchLife, SettlesABatchOnceTheControllerHasItsReport) {  // R95
  Rig rig;
  rig.Tell();
  const uint32_t ended = rig.Batch(0);
  const uint32_t live = rig.Batch(5);
  rig.Close(ended, false, 0);
  EXPECT_EQ(rig.Counted("settled"), 0u);  // the state still has it
  rig.state.clear_batches();
  rig.Tell();
  EXPECT_EQ(rig.Counted("settled"), 1u);
  rig.Tell();
  EXPECT_EQ(rig.Counted("settled"), 1u);  // once
  EXPECT_TRUE(rig.Progress(ended).closed());
  EXPECT_FALSE(rig.Progress(live).closed());
}

TEST(BatchLife, SettlesABatchThatItNoLongerReports) {
  DispatcherOptions options = RigOptions();
  options.closed_kept_max = 1;
  Rig rig(options);
  rig.Tell();
  const uint32_t first = rig.Batch(0);
  rig.Close(first, false, 0);
  rig.Close(rig.Batch(0), false, 0);
  EXPECT_EQ(rig.Counted("settled"), 1u);
}

TEST(BatchLife, KeepsTheRowsOfAnEndedBatchWhenToldTo) {  // R95
  DispatcherOptions options = RigOptions();
  options.keeps_rows = true;
  Rig rig(options);
  rig.Tell();
  const uint32_t ended = rig.Batch(0);
  rig.Close(ended, false, 0);
  rig.state.clear_batches();
  rig.Tell();
  EXPECT_EQ(rig.Counted("settled"), 1u);
  EXPECT_TRUE(Forgotten(rig).empty());
  ++options.epoch;
  Rig again(options, rig.journal);
  again.state.clear_batches();
  again.Tell();
  EXPECT_TRUE(again.Progress(ended).closed());
  EXPECT_TRUE(Forgotten(again).empty());
}

TEST(BatchLife, KnowsTheTokenOfAnEndedBatchAfterARestart) {  // R80
  DispatcherOptions options = RigOptions();
  options.closed_kept_max = 2;
  Rig first(options);
  first.Tell();
  pb::Spec spec;
  spec.set_handler("noop");
  for (uint64_t token = 1; token <= 3; ++token) {
    const uint32_t batch = first.Open(spec, token);
    first.Seal(batch, 0);
    first.StartBatch(batch);
    first.Close(batch, false, 0);
  }
  first.state.clear_batches();
  first.Tell();
  size_t left = 0;
  for (JournalRow& row : first.journal) {
    const auto forgets = [&row](const Outgoing& outgoing) {
      const auto* forget = std::get_if<JournalForget>(&outgoing.message);
      if (forget == nullptr || forget->batch != row.batch) return false;
      return forget->rows.empty() || forget->rows[0] == row.sequence;
    };
    if (std::ranges::any_of(first.sent, forgets)) {
      row.bytes = {};
    } else if (row.batch == 0) {
      ++left;
    }
  }
  EXPECT_EQ(left, 2u) << "a row for each";
  ++options.epoch;
  Rig again(options, first.journal);
  EXPECT_EQ(again.Open(spec, 3), 3u);
  EXPECT_EQ(again.Open(spec, 2), 2u);
  EXPECT_EQ(again.Open(spec, 1), 4u) << "too long ago";
}

}  // namespace
}  // namespace fanmill
