// The doctor's judgements at their limits. faults_test.py makes each fault in a real cluster.
#include "monitor/doctor/checks.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

namespace fanmill::cli {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;

constexpr uint64_t kUnixUs = 1'800'000'000'000'000;

class DoctorChecks : public testing::Test {
 protected:
  DoctorChecks() {
    evidence_.status.set_health(Healthy().SerializeAsString());
    evidence_.status.set_checkup_age_us(1000);
    evidence_.probes[0].set_sink_us(100);
    evidence_.probes[0].set_lanes_max(900);
  }

  static pb::Health Healthy() {
    pb::Health health;
    health.set_version("1");
    health.set_unix_us(kUnixUs);
    return health;
  }
  pb::Member& AddWorker(const std::string& name, const pb::Health& health = Healthy()) {
    pb::Member& worker = *evidence_.status.add_members();
    worker.set_role(pb::WORKER);
    worker.set_number(static_cast<uint32_t>(evidence_.status.members_size()));
    worker.set_incarnation(worker.number());
    worker.set_name(name);
    worker.set_host(name);
    worker.set_version("1");
    worker.set_reports_health(true);
    worker.set_health(health.SerializeAsString());
    worker.set_health_age_us(1);
    evidence_.probes[worker.incarnation()].set_lease_us(100);
    evidence_.probes[worker.incarnation()].set_ring_us(100);
    return worker;
  }
  Findings Judge() const {
    const Examined examined{evidence_, PartsOf(evidence_), {}, "", Seconds(5),
                            "1",       Micros(kUnixUs),    {}};
    Findings findings;
    CheckWorkers(examined, findings);
    CheckPeers(examined, findings);
    CheckHosts(examined, findings);
    return findings;
  }
  std::vector<std::string> Causes() const {
    std::vector<std::string> causes;
    const nlohmann::ordered_json json = Judge().ToJson();
    for (const auto& check : json["checks"]) {
      if (check["result"] == "problem") causes.push_back(check["cause"].get<std::string>());
    }
    return causes;
  }

  doctor::Evidence evidence_;
};

TEST_F(DoctorChecks, TakeALateReportForNoWrongClock) {
  pb::Health health = Healthy();
  health.set_unix_us(kUnixUs - 3'000'000);
  AddWorker("a", health);
  EXPECT_THAT(Causes(), ElementsAre("clocks_differ"));
  evidence_.status.set_checkup_age_us(3'000'000);
  EXPECT_THAT(Causes(), IsEmpty());
}

TEST_F(DoctorChecks, NameHostsThatCannotReachEachOtherWithoutAProblem) {  // R212
  pb::Health health = Healthy();
  health.add_peers()->set_endpoint("tcp://10.0.0.3:5");
  AddWorker("a", health);
  AddWorker("c").set_file_port("tcp://10.0.0.3:5");
  EXPECT_THAT(Judge().ToText(), HasSubstr("the hosts reached each other in 1 trial"));
  health.mutable_peers(0)->set_error("connection timed out");
  AddWorker("b", health);
  AddWorker("d", health);
  EXPECT_THAT(Judge().ToText(),
              HasSubstr("b, d cannot reach c at tcp://10.0.0.3:5: connection timed out"));
  EXPECT_EQ(Judge().ExitCode(), 0);
}

TEST_F(DoctorChecks, ForgetRefusedMessagesAfterTenMinutes) {
  pb::Health health = Healthy();
  health.add_dropped()->set_age_us(600'000'001);
  AddWorker("a", health);
  EXPECT_THAT(Causes(), IsEmpty());
  health.mutable_dropped(0)->set_age_us(600'000'000);
  AddWorker("b", health);
  EXPECT_THAT(Causes(), ElementsAre("messages_refused"));
}

TEST_F(DoctorChecks, DoNotMissASilentWorkerThatWasStartedAgain) {
  AddWorker("a").set_gone(true);
  EXPECT_THAT(Causes(), ElementsAre("worker_silent"));
  AddWorker("a");
  AddWorker("a").set_draining(true);
  EXPECT_THAT(Causes(), IsEmpty());
  AddWorker("a");
  EXPECT_THAT(Causes(), ElementsAre("worker_twice"));
}

TEST_F(DoctorChecks, NameBothPortsOfAnOlderWorkerAndDoNotCountItAsHealthy) {
  pb::Member& worker = AddWorker("a");
  worker.set_reports_health(false);
  worker.clear_health();
  evidence_.probes[worker.incarnation()].clear_ring_us();
  EXPECT_THAT(Causes(), ElementsAre("ring_blocked"));
  EXPECT_THAT(Judge().ToText(), HasSubstr("the disks of 1 of 2 processes"));
}

TEST_F(DoctorChecks, ShowFiveProblemsOfOneCauseAndEscapeNames) {
  for (int i = 0; i < 7; ++i) AddWorker("\x1b[31m\n" + std::to_string(i)).set_gone(true);
  EXPECT_EQ(Causes().size(), 7u);
  const std::string text = Judge().ToText();
  EXPECT_THAT(text, HasSubstr("worker 5 (\\x1b[31m\\n4)"));
  EXPECT_THAT(text, Not(HasSubstr("worker 6")));
  EXPECT_THAT(text, HasSubstr("7 problems found; --json lists all of them."));
}

TEST_F(DoctorChecks, TakeAnyNumbersAndAnyBytesFromAWorker) {
  pb::Health health = Healthy();
  health.set_unix_us(UINT64_MAX);
  health.mutable_disk()->set_sync_us(UINT64_MAX);
  health.mutable_disk()->set_free_bytes(UINT64_MAX);
  AddWorker("a", health).set_health_age_us(UINT64_MAX);
  AddWorker("b").set_health("\xff\xff");
  EXPECT_THAT(Causes(), ElementsAre("disk_slow", "clocks_differ"));
}

}  // namespace
}  // namespace fanmill::cli
