// Hosts with a folder of their own at the path of the submitter's directory. The checker compares
// each summary with the hosts that have run tasks, through all faults. R289
#include <gtest/gtest.h>

#include <string>

#include "tests/sim/cluster.h"

namespace fanmill::sim {
namespace {

TEST(OwnFolders, TheSummaryNamesEachHostThatRanTasksInItsOwnFolder) {
  uint64_t named = 0;
  for (uint64_t seed = 1; seed <= 30; ++seed) {
    Scenario run = Scenario::FromSeed(seed);
    for (BatchPlan& batch : run.plan.batches) {
      for (const WorkerPlan& worker : run.plan.workers) {
        if ((worker.machine + batch.index) % 2 == 0)
          batch.own_folders.insert(HostNameOf(worker.machine));
      }
    }
    const Outcome outcome = Simulate(run);
    for (const std::string& failure : outcome.failures) ADD_FAILURE() << seed << ": " << failure;
    named += outcome.coverage.Of("seen.own_folder");
  }
  EXPECT_GT(named, 0u);
}

}  // namespace
}  // namespace fanmill::sim
