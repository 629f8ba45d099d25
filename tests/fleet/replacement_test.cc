// Which workers drain after `fanmill restart`.
#include "fleet/supervisor/replacement.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "lib/core/limits.h"

namespace fanmill::fleet {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class Replacing : public ::testing::Test {
 protected:
  pb::Member& Join(const std::string& name, uint32_t running, bool is_outdated = true) {
    pb::Member& worker = *members_.Add();
    worker.set_role(pb::WORKER);
    worker.set_name(name);
    worker.set_incarnation(static_cast<uint64_t>(members_.size()));
    worker.set_ready(true);
    worker.set_running(running);
    if (is_outdated) replacement_.outdated.insert(worker.incarnation());
    return worker;
  }

  static void Leave(pb::Member& worker) {
    worker.set_ready(false);
    worker.set_gone(true);
    worker.set_confirmed(true);
  }

  std::vector<std::string> Drain(const std::set<std::string>& returning = {"a", "b"}) {
    std::vector<std::string> names;
    for (const pb::Member& worker : replacement_.ToDrain(members_, returning, Seconds(1))) {
      names.push_back(worker.name());
      members_[static_cast<int>(worker.incarnation()) - 1].set_draining(true);
    }
    return names;
  }

  Members members_;
  Replacement replacement_;
};

TEST_F(Replacing, DrainsTheIdleWorkersAndAQuarterOfTheBusyOnes) {
  for (const char* name : {"a", "b", "c", "d", "e", "f", "g", "h"}) Join(name, 1);
  Join("idle", 0);
  EXPECT_THAT(Drain(), ElementsAre("idle", "a", "b"));
  EXPECT_THAT(Drain(), IsEmpty());
}

TEST_F(Replacing, WaitsForASuccessorAndNeverDrainsIt) {
  Leave(Join("a", 1));
  Join("b", 1);
  EXPECT_THAT(Drain(), IsEmpty());
  Join("a", 0, false);
  EXPECT_THAT(Drain(), ElementsAre("b"));
}

TEST_F(Replacing, AwaitsNoSuccessorOfAJob) {
  Leave(Join("job-1", 1));
  Join("job-2", 1);
  EXPECT_THAT(Drain(), ElementsAre("job-2"));
}

TEST_F(Replacing, TakesAWorkerForIdleOnlyAfterItsHeartbeat) {
  Join("a", 0).set_silent_us(1'000'000);
  EXPECT_THAT(Drain(), IsEmpty());
}

TEST_F(Replacing, DrainsOnlyTheEarlierTicketsOfTheFleet) {  // R239
  Join("a", 0, false).set_ticket("fleet-0000000a");
  Join("b", 0, false).set_ticket("fleet-0000000b");
  Join("c", 0, false).set_ticket("fleet-lab");
  EXPECT_THAT(Drain(), IsEmpty());
  replacement_.ticket = "fleet-0000000b";
  EXPECT_THAT(Drain(), ElementsAre("a"));
}

TEST_F(Replacing, BringsBackOnlyTheWorkersThatItHasDrained) {
  Leave(Join("a", 0));
  Leave(Join("b", 0, false));
  replacement_.HideDepartures(members_);
  EXPECT_FALSE(HasLeftInOrder(members_[0]));
  EXPECT_TRUE(HasLeftInOrder(members_[1]));
}

TEST_F(Replacing, TrustsOnlyAVersionWithACommit) {
  pb::Member& worker = Join("a", 0);
  worker.set_revision(kRevision);
  worker.set_version("0.1.0");
  EXPECT_TRUE(HasOtherProgram(worker, "0.1.0"));
  worker.set_version("0.1.0+git1.a");
  EXPECT_TRUE(HasOtherProgram(worker, "0.1.0+git2.b"));
  EXPECT_FALSE(HasOtherProgram(worker, "0.1.0+git1.a"));
}

}  // namespace
}  // namespace fanmill::fleet
