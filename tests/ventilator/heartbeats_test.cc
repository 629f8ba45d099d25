// The batches that a heartbeat lists, and the limits on their number.
#include <gtest/gtest.h>

#include "tests/ventilator/rig.h"

namespace fanmill {
namespace {

void ReplyToHeartbeat(Rig& rig, uint64_t sequence, const RangeSet& missing = {}) {
  rig.Say(PeerId{Channel::kControl}, pb::CONTROLLER, 1, [&](pb::Envelope& e) {
    e.mutable_heartbeat_reply()->set_sequence(sequence);
    *e.mutable_heartbeat_reply()->mutable_missing() = missing.Pack();
  });
}

pb::Heartbeat NextHeartbeat(Rig& rig) {
  rig.Pass(Seconds(1));
  return rig.Heartbeat();
}

uint32_t OpenSealed(Rig& rig) {
  const uint32_t batch = rig.Open();
  rig.Append(batch, 0, 1);
  rig.Seal(batch, 1);
  return batch;
}

TEST(Heartbeats, AWaitingBatchIsQuietFromTheReplyUntilItIsMissedOrStarts) {  // R172
  Rig rig;
  const uint32_t batch = OpenSealed(rig);
  NextHeartbeat(rig);
  pb::Heartbeat heartbeat = NextHeartbeat(rig);
  ASSERT_EQ(heartbeat.batches_size(), 1);
  ReplyToHeartbeat(rig, heartbeat.sequence());
  heartbeat = NextHeartbeat(rig);
  EXPECT_EQ(heartbeat.batches_size(), 0);
  RangeSet quiet;
  RangeSet::Unpack(heartbeat.quiet(), UINT64_MAX, &quiet);
  EXPECT_TRUE(quiet.Contains(batch));
  ReplyToHeartbeat(rig, heartbeat.sequence(), quiet);
  heartbeat = NextHeartbeat(rig);
  EXPECT_EQ(heartbeat.batches_size(), 1);
  ReplyToHeartbeat(rig, heartbeat.sequence());
  rig.StartBatch(batch);
  EXPECT_TRUE(rig.Progress(batch).started());
}

TEST(Heartbeats, BatchesTakeTurnsInFullHeartbeats) {  // R172
  DispatcherOptions options = RigOptions();
  options.heartbeat_bytes_max = 1;
  Rig rig(options);
  rig.Open();
  rig.Open();
  const pb::Heartbeat first = NextHeartbeat(rig);
  const pb::Heartbeat second = NextHeartbeat(rig);
  ASSERT_EQ(first.batches_size(), 1);
  ASSERT_EQ(second.batches_size(), 1);
  EXPECT_NE(first.batches(0).batch(), second.batches(0).batch());
}

TEST(Intake, LimitsTheBatchesOfEachOwner) {
  DispatcherOptions options = RigOptions();
  options.batches_of_owner_max = 1;
  Rig rig(options);
  pb::Spec spec;
  spec.set_handler("noop");
  spec.set_owner("alice");
  EXPECT_EQ(rig.Open(spec), 1u);
  EXPECT_EQ(rig.Open(spec), 0u);
  EXPECT_EQ(rig.Open(), 2u);
  rig.Close(1, true, 0);
  EXPECT_EQ(rig.Open(spec), 3u);
}

TEST(Intake, RefusesToFollowABatchThatDoesNotExist) {  // R169
  Rig rig;
  pb::Spec spec;
  spec.set_handler("noop");
  spec.mutable_order()->add_after_any(1);
  EXPECT_EQ(rig.Open(spec), 0u);
  EXPECT_EQ(rig.Open(), 1u);
  EXPECT_EQ(rig.Open(spec), 2u);
}

TEST(Heartbeats, CountAnEmptyQueueFromTheStartUntilTheSeal) {  // R274
  Rig rig;
  const uint32_t batch = rig.Open();
  rig.Pass(Millis(100));
  rig.StartBatch(batch);
  rig.Pass(Millis(200));
  rig.Append(batch, 0, 1);
  rig.Pass(Millis(400));
  EXPECT_EQ(rig.Progress(batch).input_us(), 200'000u);
  rig.Ready(1);
  rig.Pass(Millis(50));
  rig.Seal(batch, 1);
  rig.Pass(Millis(800));
  EXPECT_EQ(rig.Progress(batch).input_us(), 250'000u);
}

TEST(Heartbeats, CountNoCommitThatOnlyTheSealFollows) {  // R274
  Rig rig;
  rig.Ready(1, 4);
  const uint32_t batch = rig.Open();
  rig.StartBatch(batch);
  rig.Append(batch, 0, 1);
  rig.durable_at_once = false;
  rig.Append(batch, 1, 1);
  rig.Pass(Millis(100));
  rig.Append(batch, 2, 1);
  rig.Pass(Millis(200));
  rig.MakeDurable();
  rig.Seal(batch, 3);
  rig.Pass(Millis(400));
  EXPECT_EQ(rig.Progress(batch).input_us(), 100'000u);
}

TEST(Heartbeats, CountNoPauseOfTheVentilatorAsSlowInput) {  // R274
  Rig rig;
  const uint32_t batch = rig.Open();
  rig.StartBatch(batch);
  rig.Pass(Millis(100));
  rig.TickAt(rig.now + Seconds(60));
  EXPECT_LE(rig.Progress(batch).input_us(), 1'000'000u);
}

}  // namespace
}  // namespace fanmill
