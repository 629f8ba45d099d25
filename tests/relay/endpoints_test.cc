// What a relay learns from messages, and what it changes in them. R132
#include "relay/endpoints.h"

#include <gtest/gtest.h>

#include "lib/core/wire.h"
#include "relay/upstream.h"

namespace fanmill::relay {
namespace {

const OwnEndpoints kOwn = {{Channel::kSignal, "tcp://gw:1"},
                           {Channel::kResults, "tcp://gw:2"},
                           {Channel::kLease, "tcp://gw:4"},
                           {Channel::kFacts, "tcp://gw:5"},
                           {Channel::kIntake, "tcp://gw:6"}};

pb::ClusterState StateAt(const std::string& host, uint64_t epoch = 1) {
  pb::ClusterState state;
  state.set_ventilator_epoch(epoch);
  state.set_sink_epoch(epoch);
  state.mutable_sink()->set_results("tcp://" + host + ":2");
  state.mutable_ventilator()->set_acks("tcp://" + host + ":3");
  state.mutable_ventilator()->set_lease("tcp://" + host + ":4");
  state.mutable_sink()->set_facts("tcp://" + host + ":5");
  state.mutable_ventilator()->set_intake("tcp://" + host + ":6");
  return state;
}

pb::Envelope OfController(uint64_t cluster = 7) {
  return NewEnvelope({pb::CONTROLLER, 1, cluster});
}

TEST(Endpoints, AreReplacedInEachMessageWithAState) {
  std::vector<pb::Envelope> messages(3, OfController());
  messages[0].mutable_welcome()->set_signal("tcp://head:1");
  *messages[0].mutable_welcome()->mutable_state() = StateAt("head");
  *messages[1].mutable_heartbeat_reply()->mutable_state() = StateAt("head");
  *messages[2].mutable_command_reply()->mutable_state() = StateAt("head");
  for (pb::Envelope& message : messages) {
    ReplaceEndpoints(kOwn, message);
    const pb::ClusterState& state = *StateIn(message);
    EXPECT_EQ(state.sink().results(), "tcp://gw:2");
    EXPECT_EQ(state.ventilator().lease(), "tcp://gw:4");
    EXPECT_EQ(state.sink().facts(), "tcp://gw:5");
    EXPECT_EQ(state.ventilator().intake(), "tcp://gw:6");
    EXPECT_EQ(message.SerializeAsString().find("head"), std::string::npos);
  }
  EXPECT_EQ(messages[0].welcome().signal(), "tcp://gw:1");
}

TEST(Endpoints, ShowThatARelayHasPassedThem) {  // R249
  pb::Envelope message = OfController();
  const pb::ClusterState& state = *message.mutable_welcome()->mutable_state() = StateAt("head");
  ReplaceEndpoints(kOwn, message);
  EXPECT_TRUE(state.relay_has_flows());
}

TEST(Endpoints, StayAbsent) {
  pb::Envelope message = OfController();
  message.mutable_heartbeat_reply();
  ReplaceEndpoints(kOwn, message);
  EXPECT_FALSE(message.heartbeat_reply().has_state());
  message.mutable_welcome()->mutable_state()->mutable_sink();
  ReplaceEndpoints(kOwn, message);
  EXPECT_EQ(message.SerializeAsString().find("gw"), std::string::npos);
}

TEST(Endpoints, FieldsOfNewerVersionsSurvive) {
  pb::Envelope sent = OfController();
  const std::string field_1000 = "\xc2\x3e\x05later";
  ASSERT_TRUE(sent.mutable_welcome()->mutable_state()->ParseFromString(
      StateAt("head").SerializeAsString() + field_1000));
  pb::Envelope passed = ParseEnvelope(FrameOf(sent)).value_or(pb::Envelope());
  ReplaceEndpoints(kOwn, passed);
  EXPECT_NE(FrameOf(passed).bytes.find(field_1000), std::string::npos);
}

TEST(Endpoints, AnotherProtocolIsNotRead) {  // R2
  pb::Envelope message = OfController();
  message.set_protocol(2);
  EXPECT_FALSE(ParseEnvelope(FrameOf(message)).has_value());
  EXPECT_FALSE(ParseEnvelope(Frame::Own("\xff\xff")).has_value());
}

TEST(Upstream, IgnoresOlderStatesOfTheSameCluster) {
  Upstream upstream;
  upstream.Learn(OfController(), StateAt("new", 2));
  upstream.Learn(OfController(), StateAt("old", 1));
  upstream.Learn(OfController(), pb::ClusterState());
  EXPECT_EQ(upstream.TargetOf(Channel::kLease), (Target{"tcp://new:4", 2, 7}));
  upstream.Learn(OfController(8), StateAt("other", 1));
  EXPECT_EQ(upstream.TargetOf(Channel::kResults), (Target{"tcp://other:2", 1, 8}));
}

TEST(Upstream, RepeatsItsQuestionAndReplacesASilentSocket) {
  using enum Upstream::Step;
  const auto at = [](int64_t ms) { return Instant{} + Millis(ms); };
  Upstream upstream;
  EXPECT_EQ(upstream.Tick(at(0)), kAskOnNewSocket);
  EXPECT_EQ(upstream.Tick(at(499)), kWait);
  EXPECT_EQ(upstream.Tick(at(500)), kAsk);
  upstream.OnAnswer(at(1000));
  EXPECT_EQ(upstream.NextDeadline(), at(6000));
  EXPECT_EQ(upstream.Tick(at(6000)), kAsk);
  EXPECT_EQ(upstream.Tick(at(7500)), kAsk);
  EXPECT_EQ(upstream.Tick(at(8000)), kAskOnNewSocket);
}

}  // namespace
}  // namespace fanmill::relay
