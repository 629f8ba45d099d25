// How a file spreads under the sink's rule, in simulated time. R210
#include "tests/sim/spread.h"

#include <gtest/gtest.h>

#include "lib/core/random.h"

namespace fanmill::sim {
namespace {

SpreadPlan PlanOf(size_t hosts, uint64_t pieces = 32) {
  return {.pieces = pieces, .hosts = std::vector<SpreadHost>(hosts)};
}

double Over(Duration time, const SpreadPlan& other) {
  return static_cast<double>(time.count()) /
         static_cast<double>(SimulateSpread(other).LastEnd().count());
}

TEST(Spread, TheSinkSendsAFileOnceForManyHosts) {
  for (const auto& [hosts, times] : {std::pair{12, 1.5}, {32, 2.1}}) {
    const Spread spread = SimulateSpread(PlanOf(hosts));
    EXPECT_LE(Over(spread.LastEnd(), PlanOf(1)), times);
    EXPECT_LE(spread.sink_files, 1.01);
  }
}

TEST(Spread, ALineBranchesIfItIsLongerThanTheFile) {
  SpreadPlan plan = PlanOf(500);
  plan.checks_invariants = false;
  const Spread spread = SimulateSpread(plan);
  EXPECT_LE(Over(spread.LastEnd(), PlanOf(1)), 5);
  EXPECT_LE(spread.sink_files, 2);
}

TEST(Spread, AHostOfAnEarlierBatchReplacesTheSink) {
  SpreadPlan plan = PlanOf(12);
  plan.hosts[0].has_file = true;
  EXPECT_EQ(SimulateSpread(plan).sink_files, 0);
}

TEST(Spread, HoldersThatHaveLeftCostNothingLater) {
  SpreadPlan plan = PlanOf(24);
  for (size_t i = 0; i < 12; ++i) {
    plan.hosts[i] = {.dies = Seconds(1), .has_file = true};
    plan.hosts[12 + i].begins = Seconds(20);
  }
  EXPECT_LE(Over(SimulateSpread(plan).LastEnd() - Seconds(20), PlanOf(12)), 1.05);
}

TEST(Spread, TheLineClosesBehindAnyThirdThatDies) {
  for (uint64_t seed = 1; seed <= 40; ++seed) {
    Random random(seed);
    SpreadPlan plan = PlanOf(12);
    for (int i = 0; i < 4; ++i) plan.hosts[random.Uniform(12)].dies = Millis(1000);
    EXPECT_LE(Over(SimulateSpread(plan).LastEnd(), PlanOf(12)), 2) << seed;
  }
}

TEST(Spread, BlockedPortsCostLessThanTwoSeconds) {
  for (const size_t hosts : {2, 3, 12}) {
    SpreadPlan blocked = PlanOf(hosts);
    SpreadPlan alone = PlanOf(hosts);
    for (SpreadHost& host : blocked.hosts) host.is_open = false;
    for (SpreadHost& host : alone.hosts) host.serves = false;
    EXPECT_LE(SimulateSpread(blocked).LastEnd() - SimulateSpread(alone).LastEnd(), Seconds(2));
  }
}

TEST(Spread, ASlowHostDelaysTheOthersOnlyBriefly) {
  constexpr uint64_t kPieces = 400;  // 21 s on a usual link
  for (const size_t hosts : {2, 3, 8}) {
    const Duration usual = SimulateSpread(PlanOf(hosts, kPieces)).LastEnd();
    for (size_t slow = 0; slow < hosts; ++slow) {
      for (const auto& [up, down] : {std::pair{0.1, 0.1}, {0.1, 1.0}, {1.0, 0.1}}) {
        SpreadPlan plan = PlanOf(hosts, kPieces);
        plan.hosts[slow] = {.up = up, .down = down};
        Spread spread = SimulateSpread(plan);
        EXPECT_LT(spread.LastEnd(), Duration::max());
        spread.ends[slow] = {};
        // The slow host may still take its tenth of another link.
        EXPECT_LE(spread.LastEnd(), usual * 11 / 10 + Seconds(5))
            << hosts << " hosts, the slow one is " << slow << " with " << up << " and " << down;
      }
    }
  }
}

TEST(Spread, AFirstHostWithAThirdOfTheSpeedGoesToTheEnd) {
  SpreadPlan plan = PlanOf(5, 400);
  plan.hosts[0] = {.up = 0.3, .down = 0.3};
  Spread spread = SimulateSpread(plan);
  spread.ends[0] = {};
  EXPECT_LE(Over(spread.LastEnd(), PlanOf(5, 400)), 1.5);
}

TEST(Spread, ARestartOfTheSinkKeepsTheLine) {
  SpreadPlan plan = PlanOf(12, 200);
  plan.sink_restarts = Seconds(3);
  EXPECT_LE(Over(SimulateSpread(plan).LastEnd(), PlanOf(12, 200)), 1.2);
}

TEST(Spread, EveryHostThatLivesGetsTheFileUnderAllFaults) {
  for (uint64_t seed = 1; seed <= 150; ++seed) {
    Random random(seed);
    SpreadPlan plan = PlanOf(1 + random.Uniform(16), 4 + random.Uniform(80));
    const auto sometimes = [&] { return random.Uniform(6) == 0; };
    const auto moment = [&] { return Millis(static_cast<int64_t>(random.Uniform(4000))); };
    for (SpreadHost& host : plan.hosts) {
      host = {.up = sometimes() ? 0.1 : 1,
              .down = sometimes() ? 0.1 : 1,
              .begins = sometimes() ? moment() : Duration{0},
              .dies = sometimes() ? moment() : Duration::max(),
              .has_file = sometimes(),
              .serves = !sometimes(),
              .is_open = !sometimes(),
              .is_right = !sometimes()};
    }
    if (sometimes()) plan.sink_restarts = moment();
    const Spread spread = SimulateSpread(plan);
    for (SpreadHost& host : plan.hosts) host.serves = false;
    const Duration alone = SimulateSpread(plan).LastEnd();
    EXPECT_LE(spread.LastEnd(), alone * 3 / 2 + Seconds(10)) << seed;
  }
}

}  // namespace
}  // namespace fanmill::sim
