// A worker below the ventilator's revision joins clusters of all kinds, and must run no task.
#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "tests/sim/cluster.h"
#include "tests/sim/gang_plan.h"

namespace fanmill::sim {
namespace {

TEST(OldWorker, RunsNoTaskWhileTheOthersFinishAllBatches) {  // R153
  Coverage met;
  for (const uint64_t first : {uint64_t{1}, kFirstGangSeed}) {
    for (uint64_t seed = first; seed < first + 16; ++seed) {
      Scenario run = Scenario::FromSeed(seed);
      WorkerPlan old = run.plan.workers.front();
      old.is_old = true;
      old.machine = static_cast<uint32_t>(run.plan.workers.size());
      run.plan.workers.push_back(old);
      const Outcome outcome = Simulate(run);
      for (const std::string& failure : outcome.failures) ADD_FAILURE() << seed << ": " << failure;
      met.Merge(outcome.coverage);
    }
  }
  EXPECT_GT(met.Of("node.R284"), 0u) << "no gang has started";
}

}  // namespace
}  // namespace fanmill::sim
