// A worker without Landlock joins clusters with tickets, and must run no command of a ticket.
#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "tests/sim/cluster.h"
#include "tests/sim/meddler.h"

namespace fanmill::sim {
namespace {

TEST(WorkerWithoutLandlock, RunsOnlyTheTasksThatNeedNoConfinement) {  // R300, R301
  Coverage met;
  for (uint64_t seed = kFirstTeamSeed; seed < kFirstTeamSeed + 24; ++seed) {
    Scenario run = Scenario::FromSeed(seed);
    WorkerPlan added = run.plan.workers.front();
    added.can_confine = false;
    added.machine = static_cast<uint32_t>(run.plan.workers.size());
    run.plan.workers.push_back(added);
    const Outcome outcome = Simulate(run);
    for (const std::string& failure : outcome.failures) ADD_FAILURE() << seed << ": " << failure;
    met.Merge(outcome.coverage);
  }
  EXPECT_GT(met.Of("seen.task_without_landlock"), 0u) << "the worker has run nothing";
}

}  // namespace
}  // namespace fanmill::sim
