// Several copies of a task save checkpoints through all faults, also after the end of their batch.
// R292, R293
#include <gtest/gtest.h>

#include <map>
#include <string>

#include "tests/sim/cluster.h"

namespace fanmill::sim {
namespace {

TEST(Snapshots, TheSinkKeepsTheNewestWholeCheckpoint) {
  std::map<std::string, uint64_t> seen{
      {"snapshot_read", 0}, {"snapshot_outdated", 0}, {"snapshots_counted", 0}};
  for (uint64_t seed = 1; seed <= 120; ++seed) {
    Scenario run = Scenario::FromSeed(seed);
    // Such a sink rightly waits for a prune that no simulated client sends.
    if (run.plan.sink_disk != 0 || run.plan.sink_batches_max < 100) continue;
    run.plan.batches.front().has_snapshots = true;
    const Outcome outcome = Simulate(run);
    for (const std::string& failure : outcome.failures) ADD_FAILURE() << seed << ": " << failure;
    for (auto& [what, times] : seen) times += outcome.coverage.Of("node." + what);
  }
  for (const auto& [what, times] : seen) EXPECT_GT(times, 20u) << what;
}

}  // namespace
}  // namespace fanmill::sim
