// The command lines of a cluster's parts.
#include "fleet/launch/parts.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

namespace fanmill::fleet {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::Not;

std::string ValueOf(const Part& part, const std::string& flag) {
  const auto found = std::ranges::find(part.argv, flag);
  return found == part.argv.end() || found + 1 == part.argv.end() ? "" : *(found + 1);
}

Plan PlanAt(const std::string& listen) {
  Plan plan;
  plan.programs = "/opt/bin";
  plan.state = "/s";
  plan.listen = listen;
  return plan;
}

TEST(Parts, OfAClusterAreWholeCommandLines) {
  Plan plan = PlanAt("127.0.0.1:21000");
  plan.key_file = "/s/cluster.key";
  plan.log_folder = "/s/log";
  plan.slots = 4;
  EXPECT_THAT(ControllerOf(plan, "/s/address").argv,
              ElementsAre("/opt/bin/fanmill-controller", "--listen", "127.0.0.1:21000", "--state",
                          "/s", "--durability", "full", "--address-file", "/s/address", "--log",
                          "/s/log/controller.log", "--key", "/s/cluster.key"));
  const Part worker = WorkerOf(plan, "127.0.0.1:21000", 3);
  EXPECT_EQ(worker.name, "worker-3");
  EXPECT_THAT(worker.argv,
              ElementsAre("/opt/bin/fanmill-worker", "--controller", "127.0.0.1:21000", "--name",
                          "worker-3", "--log", "/s/log/worker-3.log", "--key", "/s/cluster.key",
                          "--slots", "4", "--offer", "gpu=none"));
}

TEST(Parts, DivideTheMemoryAndOfferEachItemOnce) {  // R164
  Plan plan = PlanAt("127.0.0.1:21000");
  plan.workers = 4;
  plan.worker.options = {{"--offer", "licence=1-4"}, {"--memory", "2G"}, {"--tag", "ssd"}};
  const Part first = WorkerOf(plan, plan.listen, 1);
  const Part second = *PartNamed(plan, "worker-2");
  EXPECT_EQ(ValueOf(first, "--offer"), "licence=1-4");
  EXPECT_THAT(second.argv, Not(Contains("licence=1-4")));
  for (const Part& worker : {first, second}) {
    EXPECT_EQ(ValueOf(worker, "--memory"), "512M");
    EXPECT_EQ(ValueOf(worker, "--tag"), "ssd");
  }
}

TEST(Parts, KeepTheirCpusWhenAnotherWorkerHasLeft) {  // R243
  Plan plan = PlanAt("127.0.0.1:21000");
  plan.workers = 2;
  EXPECT_EQ(ValueOf(WorkerOf(plan, plan.listen, 2), "--pin-part"), "2/2");
  for (const char* name : {"worker-3", "worker-2", "sink"}) plan.KeepCpusOf(name);
  EXPECT_EQ(ValueOf(WorkerOf(plan, plan.listen, 2), "--pin-part"), "2/3");
}

TEST(Parts, HaveNoKeyNoLogAndNoSlotsUnlessThePlanNamesThem) {
  const Part worker = WorkerOf(PlanAt("127.0.0.1:21000"), "127.0.0.1:21000", 1);
  EXPECT_THAT(worker.argv, Not(Contains("--key")));
  EXPECT_THAT(worker.argv, Contains("--no-key"));
  EXPECT_THAT(worker.argv, Not(Contains("--log")));
  EXPECT_THAT(worker.argv, Not(Contains("--slots")));
}

TEST(Parts, ListenAtTheUsualPortsOnlyBesideTheUsualController) {
  const auto listen = [](const std::string& controller) {
    return ValueOf(RolesOf(PlanAt(controller), controller)[0], "--listen");
  };
  EXPECT_EQ(listen("127.0.0.1:21000"), "127.0.0.1");
  EXPECT_EQ(listen("127.0.0.1"), "127.0.0.1");
  EXPECT_EQ(listen("127.0.0.1:0"), "127.0.0.1:0");
  EXPECT_EQ(listen("10.0.0.1:21200"), "10.0.0.1:0");
  EXPECT_EQ(listen("[::1]:21000"), "[::1]");
  EXPECT_EQ(listen("::1"), "::1");
  EXPECT_EQ(listen("fd00::2000"), "fd00::2000");
  EXPECT_EQ(listen("[::1]"), "[::1]");
  EXPECT_EQ(listen("[::1]:5"), "[::1]:0");
}

TEST(Parts, StayInTheThousandOfTheController) {
  const std::vector<Part> roles = RolesOf(PlanAt("[::1]:22000"), "[::1]:22000");
  EXPECT_EQ(ValueOf(roles[0], "--listen"), "[::1]:22003");
  EXPECT_EQ(ValueOf(roles[0], "--lane-ports"), "22100-22999");
  EXPECT_EQ(ValueOf(roles[1], "--listen"), "[::1]:22002");
  EXPECT_THAT(roles[1].argv, Not(Contains("--lane-ports")));
}

TEST(Parts, OnOtherHostsRunInTheHomeThere) {
  EXPECT_THAT(WorkerOn({"n1", 4}, "p-1", "c/n1", "10.0.0.1:21000").argv,
              ElementsAre(".cache/fanmill/p-1/start", "--controller", "10.0.0.1:21000", "--key",
                          ".cache/fanmill/c/n1/key", "--name", "n1", "--log",
                          ".cache/fanmill/c/n1/log", "--controller-timeout", "1h", "--slots", "4"));
}

}  // namespace
}  // namespace fanmill::fleet
