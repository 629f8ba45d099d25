// What the ventilator does for a doctor: lanes for visitors, and round trips.
#include "tests/ventilator/rig.h"

namespace fanmill {
namespace {

void Visit(Rig& rig, uint64_t visitor) {
  rig.FromWorker(visitor, [](pb::Envelope& e) {
    e.mutable_lease_hello()->set_slots(1);
    e.mutable_lease_hello()->add_handlers("noop");
    e.mutable_lease_hello()->set_visitor(true);
  });
}

void AckTimed(Rig& rig, uint64_t lane, uint64_t nonce) {
  pb::Ack ack;
  pb::ProbeEcho& echo = *ack.add_probes();
  echo.set_lane(lane);
  echo.set_nonce(nonce);
  echo.set_timed(true);
  rig.Ack(ack);
}

pb::ProbeReply Measure(Rig& rig, uint64_t doctor, uint64_t worker) {
  rig.Say(rig.client, pb::CLIENT, 1, [&](pb::Envelope& e) {
    e.mutable_probe_request()->set_doctor(doctor);
    e.mutable_probe_request()->set_incarnation(worker);
  });
  return rig.Sent(pb::Envelope::kProbeReply).at(0).probe_reply();
}

template <class Kind>
auto TimesSent(const Rig& rig) {
  return std::ranges::count_if(
      rig.sent, [](const Outgoing& each) { return std::holds_alternative<Kind>(each.message); });
}

TEST(Visitors, ShareOneLaneThatGetsNoTaskAndClosesAfterALease) {  // R137
  Rig rig;
  rig.Batch(10);
  Visit(rig, 50);
  Visit(rig, 50);
  Visit(rig, 51);
  const uint64_t lane = rig.Sent(pb::Envelope::kLeaseGrant).at(1).lease_grant().lane();
  EXPECT_EQ(rig.Sent(pb::Envelope::kProbe).at(0).probe().lane(), lane);
  AckTimed(rig, lane, 51);
  EXPECT_EQ(rig.sent.back().to, Rig::LeaseOf(51));
  EXPECT_TRUE(rig.Reply().ready());
  rig.Pass(Millis(4999));
  EXPECT_EQ(TimesSent<CloseLane>(rig), 0);
  rig.Pass(Seconds(2));
  EXPECT_EQ(TimesSent<OpenLane>(rig), 1);
  EXPECT_EQ(TimesSent<CloseLane>(rig), 1);
  EXPECT_TRUE(rig.Chunks().empty());
  EXPECT_EQ(rig.Heartbeat().ready_size(), 0);
  EXPECT_TRUE(rig.dispatcher->TakeNotices().empty());
}

TEST(Visitors, AreLimitedAndLearnThatThereIsNoLane) {  // R137
  Rig rig;
  rig.Tell();
  for (uint64_t id = 1; id <= ventilator::Visitors::kVisitorsMax + 1; ++id) Visit(rig, id);
  const uint64_t lane = rig.Sent(pb::Envelope::kLeaseGrant).at(0).lease_grant().lane();
  rig.Handle(PeerId{Channel::kNet}, LaneFailed{lane, "no free port"});
  const std::vector<pb::Envelope> replies = rig.Sent(pb::Envelope::kLeaseReply);
  ASSERT_EQ(replies.size(), 1u);
  EXPECT_FALSE(replies[0].lease_reply().ready());
}

TEST(RoundTrips, AreMeasuredForEachLegAlsoIfAnEchoIsLate) {  // R138
  Rig rig;
  rig.Tell();
  const uint64_t lane = rig.Ready(1);
  rig.sent.clear();
  EXPECT_EQ(Measure(rig, 777, 1).lane(), "tcp://127.0.0.1:21100");
  const uint64_t ask = rig.Reply().sequence();
  const pb::Probe probe = rig.Sent(pb::Envelope::kProbe).at(0).probe();
  const pb::ProbeEcho direct = rig.Sent(pb::Envelope::kProbeEcho).at(0).probe_echo();
  EXPECT_TRUE(probe.timed());
  rig.Pass(Millis(1));
  AckTimed(rig, direct.lane(), direct.nonce());
  rig.Pass(Millis(1));
  rig.Report(1, [&](pb::LeaseReport& report) { report.set_sequence(ask); });
  rig.Pass(Millis(1));
  rig.Report(1, [&](pb::LeaseReport& report) { report.set_probe(probe.nonce()); });
  rig.Pass(Millis(297));
  EXPECT_EQ(Measure(rig, 777, 1).ring_us(), 0u);
  EXPECT_EQ(rig.Sent(pb::Envelope::kProbe).size(), 1u) << "it is repeated";
  AckTimed(rig, lane, probe.nonce());
  const pb::ProbeReply times = Measure(rig, 777, 1);
  EXPECT_EQ((std::vector{times.sink_us(), times.lease_us(), times.lane_us(), times.ring_us()}),
            (std::vector<uint64_t>{1000, 2000, 3000, 300'000}));
  for (uint64_t other = 1; other <= ventilator::RoundTrips::kMeasurementsMax; ++other) {
    Measure(rig, other << 32, 0);
  }
  EXPECT_EQ(Measure(rig, 777, 1).ring_us(), 0u) << "the oldest measurement has made room";
}

}  // namespace
}  // namespace fanmill
