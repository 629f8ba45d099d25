// Checkups: the controller collects the members' health for a doctor.
#include "lib/core/limits.h"
#include "tests/controller/fixture.h"

namespace fanmill {
namespace {

class CheckupTest : public ControllerTest {
 protected:
  void JoinReporting(uint64_t incarnation) {
    pb::Envelope hello = WorkerHello(incarnation);
    hello.mutable_hello()->set_reports_health(true);
    Give(incarnation, hello);
  }
  uint64_t Examine(uint64_t doctor) {
    pb::Envelope status = Command(pb::Command::STATUS);
    status.mutable_command()->set_doctor(doctor);
    Give(9000, status);
    return answer_.checkup();
  }
  // Returns the checkup that the reply asks for.
  uint64_t Report(uint64_t incarnation, uint64_t checkup = 0, const std::string& health = "") {
    pb::Envelope beat = Beat(pb::WORKER, incarnation);
    beat.mutable_heartbeat()->set_checkup(checkup);
    beat.mutable_heartbeat()->set_health(health);
    Give(incarnation, beat);
    return heard_.checkup();
  }
};

TEST_F(CheckupTest, AsksEachMemberUntilItHasReported) {  // R136
  JoinReporting(1);
  Give(2, WorkerHello(2));
  EXPECT_EQ(Report(1), 0u);
  const uint64_t checkup = Examine(77);
  EXPECT_EQ(Wait(Millis(30)), (Lines{"signal all ASK 0", "signal all ASK 0"}));
  EXPECT_EQ(Report(1), checkup);
  EXPECT_EQ(Report(2), 0u) << "it is of an older version";
  EXPECT_EQ(Report(1, checkup, "well"), 0u);
  EXPECT_EQ(Examine(77), checkup);
  EXPECT_EQ(answer_.members(0).health(), "well");
  EXPECT_FALSE(answer_.members(1).reports_health());
  EXPECT_EQ(Ask(pb::Command::STATUS).members(0).health(), "");
}

TEST_F(CheckupTest, BeginsAgainForANewDoctorButNotForTwoInTurn) {  // R136
  JoinReporting(1);
  const uint64_t first = Examine(77);
  Report(1, first, "old");
  const uint64_t second = Examine(88);
  EXPECT_EQ(answer_.members(0).health(), "");
  EXPECT_EQ(Report(1, first, "old"), second);
  EXPECT_EQ(Examine(77), second);
  EXPECT_EQ(answer_.members(0).health(), "old") << "it is new enough for the first doctor";
}

TEST_F(CheckupTest, NamesOnePortOfEachOfTheNextHostsInTheSameNetwork) {  // R212
  const auto join = [this](uint64_t incarnation, const std::string& endpoint, uint64_t network) {
    pb::Envelope hello = WorkerHello(incarnation);
    hello.mutable_hello()->set_reports_health(true);
    hello.mutable_hello()->mutable_file_port()->set_endpoint(endpoint);
    hello.mutable_hello()->mutable_file_port()->set_network(network);
    Give(incarnation, hello);
  };
  const auto peers_of = [this](uint64_t incarnation) {
    Report(incarnation);
    return Lines(heard_.peers().begin(), heard_.peers().end());
  };
  join(1, "tcp://a:1", 7);
  join(2, "tcp://b:1", 7);
  join(3, "tcp://b:2", 7);
  join(4, "tcp://c:1", 8);
  join(5, "", 7);
  EXPECT_EQ(peers_of(1), Lines{});
  Examine(77);
  EXPECT_EQ(peers_of(1), Lines{"tcp://b:1"});
  EXPECT_EQ(peers_of(2), Lines{"tcp://a:1"});
  EXPECT_EQ(peers_of(4), Lines{});
  for (uint64_t more = 10; more < 30; ++more) join(more, "tcp://" + std::to_string(more) + ":1", 7);
  EXPECT_EQ(peers_of(1).size(), static_cast<size_t>(kTriedPeersMax));
}

TEST_F(CheckupTest, AsksTheWorkersToPruneUntilItEnds) {  // R277
  JoinReporting(1);
  pb::Envelope status = Command(pb::Command::STATUS);
  status.mutable_command()->set_doctor(77);
  status.mutable_command()->set_prunes_caches(true);
  Give(9000, status);
  EXPECT_TRUE(answer_.prunes_caches());
  Examine(88);
  Report(1);
  EXPECT_EQ(heard_.prune(), 77u) << "the answer to the second doctor also serves the first";
  Wait(control::Checkup::kEndsAfter);
  Examine(99);
  EXPECT_NE(Report(1), 0u);
  EXPECT_EQ(heard_.prune(), 0u);
}

TEST_F(CheckupTest, EndsWhenNoDoctorAsks) {  // R136
  JoinReporting(1);
  Examine(77);
  Wait(control::Checkup::kEndsAfter);
  EXPECT_EQ(Report(1), 0u);
  EXPECT_EQ(Wait(Seconds(1)), Lines{});
}

TEST_F(CheckupTest, KeepsNoMoreReportsThanFitIntoOneReply) {
  constexpr uint64_t kWorkers = control::Checkup::kReportsBytesMax / kHealthBytesMax + 1;
  const uint64_t checkup = Examine(77);
  for (uint64_t worker = 1; worker <= kWorkers; ++worker) {
    JoinReporting(worker);
    EXPECT_EQ(Report(worker, checkup, std::string(kHealthBytesMax, 'x')), 0u);
  }
  Examine(77);
  EXPECT_LT(answer_.ByteSizeLong(), kControlFrameBytesMax);
  EXPECT_EQ(answer_.members().rbegin()->health(), "");
  EXPECT_NE(answer_.members().rbegin()->health_age_us(), 0u) << "it has answered";
}

}  // namespace
}  // namespace fanmill
