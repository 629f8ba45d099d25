// The waits that a session measures, and its accounts of running batches. R270
#include <deque>
#include <set>

#include "tests/worker/stage.h"

namespace fanmill {
namespace {

// One task of batch 1 runs from the start.
class SessionWaits : public ::testing::Test {
 protected:
  SessionWaits() {
    stage_.sink_answers = false;
    stage_.Join();
    StartBatch(1);
    stage_.HearChunk(1, 0, 1);
    stage_.HearSpec(1);
  }
  void StartBatch(uint32_t number) {
    pb::BatchState& batch = *stage_.state().add_batches();
    batch.set_batch(number);
    batch.set_started(true);
    stage_.HearState();
  }
  pb::Heartbeat HeartbeatNow() {
    stage_.Hear(Channel::kSignal, Signal{});
    stage_.Tick();
    return stage_.Said(pb::Envelope::kHeartbeat).heartbeat();
  }
  pb::SlotAccount EndBatch(int index = 0, Duration ago = Duration{0}) {
    pb::BatchState& batch = *stage_.state().mutable_batches(index);
    batch.set_start_age_us((stage_.now - began_).count());
    batch.set_end_age_us(ago.count());
    batch.set_ended(true);
    stage_.HearState();
    return HeartbeatNow().accounts().at(index);
  }
  void EndWithLargeValue() {
    TaskOutcome outcome = Outcome(1, 0, pb::OK);
    outcome.value.resize(100'000);
    stage_.HearOutcome(0, outcome);
    TakeSlices();
    Confirm(1, Duration{0});  // This mark measures the idle link.
    Confirm(1, Millis(100));  // The first late credit does not count.
  }
  void TakeSlices() {
    for (const Wire& wire : stage_.SaidLocal<Wire>()) {
      if (wire.envelope->has_slice()) slices_.push_back(wire.envelope->slice());
    }
  }
  void Confirm(int slices, Duration each, bool must_wait = false) {
    for (; slices > 0; --slices, slices_.pop_front()) {
      ASSERT_FALSE(slices_.empty());
      stage_.Wait(each);
      pb::Envelope envelope = stage_.From(pb::VENTILATOR, kEpoch);
      envelope.mutable_credit()->set_flow(slices_.front().flow());
      envelope.mutable_credit()->set_sequence(slices_.front().sequence());
      envelope.mutable_credit()->set_received(slices_.front().number());
      envelope.mutable_credit()->set_wait(must_wait);
      stage_.Hear(Channel::kLease, envelope);
      TakeSlices();
    }
  }

  Stage stage_{StageOptions(1)};
  const Instant began_ = stage_.now;
  std::deque<pb::Slice> slices_;
};

TEST_F(SessionWaits, CountAFullLinkForEachBatchThatWaits) {
  StartBatch(2);
  StartBatch(3);
  EndWithLargeValue();
  Confirm(1, Millis(200));
  stage_.HearChunk(2, 0, 1, [](pb::TaskChunk& chunk) { chunk.set_batch(2); });
  stage_.HearSpec(2);
  stage_.HearRan(0, 2, 0, 1, Millis(1));
  Confirm(2, Millis(200));
  const pb::SlotAccount account = EndBatch();
  EXPECT_EQ(account.results_link_us(), 600'000u);
  EXPECT_EQ(account.results_bytes(), kWindowBytesFirst / 4 * 3);
  EXPECT_EQ(EndBatch(1).results_link_us(), 400'000u);
  EXPECT_EQ(EndBatch(2).results_link_us(), 0u);
}

TEST_F(SessionWaits, CountNoOutage) {
  EndWithLargeValue();
  Confirm(1, Seconds(2));
  Confirm(2, Duration{0});
  EXPECT_EQ(EndBatch().results_link_us(), 0u);
}

TEST_F(SessionWaits, CountNoLinkWhileTheSinkIsBusy) {
  EndWithLargeValue();
  Confirm(2, Millis(200), /*must_wait=*/true);
  Confirm(1, Millis(200));
  EXPECT_EQ(EndBatch().results_link_us(), 0u);
}

TEST_F(SessionWaits, CountTheTimeAfterTheLastAttempt) {
  StartBatch(2);
  stage_.Wait(Millis(300));
  stage_.HearRan(0, 1, 0, 1, Millis(300));
  stage_.Wait(Millis(400));
  EXPECT_EQ(EndBatch().after_us(), 400'000u);
  EXPECT_EQ(EndBatch(1).after_us(), 700'000u);
}

TEST_F(SessionWaits, CountAPauseOnceAndOnlyUntilTheEndOfTheBatch) {
  stage_.Wait(Seconds(1));
  const Duration unknown = stage_.session.NextDeadline() - stage_.now;
  stage_.now += Seconds(2);
  stage_.AskReport();
  const pb::SlotAccount account = EndBatch(0, Millis(100));
  EXPECT_EQ(Micros(account.frozen_us()), Millis(1900) - unknown / 2);
  EXPECT_TRUE(account.has_after_us() && account.after_us() == 0);
}

TEST_F(SessionWaits, ReportTheShortestRoundTrip) {
  for (const int delay_ms : {90, 30, 60}) {
    pb::Envelope reply = stage_.From(pb::CONTROLLER, 1);
    reply.mutable_heartbeat_reply()->set_sequence(HeartbeatNow().sequence());
    stage_.Wait(Millis(delay_ms));
    stage_.Hear(Channel::kControl, reply);
  }
  EXPECT_EQ(EndBatch().round_trip_us(), 30'000u);
}

TEST_F(SessionWaits, ReportAFewRunningBatchesEachSecond) {
  for (uint32_t batch = 2; batch <= 6; ++batch) StartBatch(batch);
  stage_.Wait(Millis(1500));
  std::set<uint32_t> reported;
  for (int turn = 0; turn < 2; ++turn) {
    EXPECT_EQ(HeartbeatNow().so_far_size(), 0);
    stage_.Wait(Seconds(1));
    const pb::Heartbeat heartbeat = stage_.Said(pb::Envelope::kHeartbeat).heartbeat();
    EXPECT_EQ(heartbeat.so_far_size(), 4);
    for (const pb::SlotAccount& account : heartbeat.so_far()) reported.insert(account.batch());
  }
  EXPECT_EQ(reported.size(), 6u);
}

}  // namespace
}  // namespace fanmill
