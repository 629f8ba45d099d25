// These seeds reach rare states that the usual ranges of seeds do not reach.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/sim/cluster.h"

namespace fanmill::sim {
namespace {

// In this run, a full disk is one of the three hosts that cannot run a task. R114, R147
TEST(Seeds, AFullDiskCountsAmongTheHostsThatFailATask) {
  const Outcome outcome = Simulate(Scenario::FromSeed(1000001296));
  EXPECT_EQ(outcome.failures, std::vector<std::string>());
  EXPECT_GT(outcome.coverage.Of("fault.output_lost"), 0u);
  EXPECT_GT(outcome.coverage.Of("seen.final_not_started"), 0u);
}

TEST(Seeds, TasksReturnToTheOnlyGoodHostAfterItsDiskWasFull) {  // R114
  const Outcome outcome = Simulate(Scenario::FromSeed(163029426));
  EXPECT_EQ(outcome.failures, std::vector<std::string>());
  EXPECT_GT(outcome.coverage.Of("fault.output_lost"), 0u);
}

TEST(Seeds, ALateCopyThatCannotStartStopsNoOther) {  // R149
  EXPECT_EQ(Simulate(Scenario::FromSeed(3759447921)).failures, std::vector<std::string>());
}

TEST(Seeds, ABatchReachesItsEndAgainAfterTheBookIsLost) {  // R97
  const Outcome outcome = Simulate(Scenario::FromSeed(1163028769));
  EXPECT_EQ(outcome.failures, std::vector<std::string>());
  EXPECT_GT(outcome.coverage.Of("seen.end_lost"), 0u);
}

TEST(Seeds, TheFollowersOfAPrunedAndForgottenBatchAreCancelled) {  // R170
  const Outcome outcome = Simulate(Scenario::FromSeed(1163030161));
  EXPECT_EQ(outcome.failures, std::vector<std::string>());
  EXPECT_GT(outcome.coverage.Of("seen.cancelled_after_each"), 0u);
}

TEST(Seeds, ABatchEndsWhoseEndOnlyTheVentilatorKnows) {  // R96
  EXPECT_EQ(Simulate(Scenario::FromSeed(2000000456)).failures, std::vector<std::string>());
}

TEST(Seeds, AWorkerDropsTheResultsOfABatchThatIsHeldAgain) {  // R37
  EXPECT_EQ(Simulate(Scenario::FromSeed(2000000957)).failures, std::vector<std::string>());
}

TEST(Seeds, AnAckOfALostLedgerOvertakesNoAnswer) {  // R110
  EXPECT_EQ(Simulate(Scenario::FromSeed(2000001361)).failures, std::vector<std::string>());
}

TEST(Seeds, ADrainSparesTheWorkerThatGetsTheNumberAfterARestore) {  // R131
  EXPECT_EQ(Simulate(Scenario::FromSeed(2073257310)).failures, std::vector<std::string>());
}

TEST(Seeds, TheResultsOfABatchOutliveItsLostReport) {  // R97
  const Outcome outcome = Simulate(Scenario::FromSeed(391987355));
  EXPECT_EQ(outcome.failures, std::vector<std::string>());
  EXPECT_GT(outcome.coverage.Of("seen.report_lost"), 0u);
}

TEST(Seeds, NoTaskRunsAgainBecauseTheSinkOftenLacksRoomForAMoment) {  // R32
  const Outcome outcome = Simulate(Scenario::FromSeed(3134560344));
  EXPECT_EQ(outcome.failures, std::vector<std::string>());
  EXPECT_GT(outcome.coverage.Of("node.R231"), 0u);
}

TEST(Seeds, AWorkerThatIsCutOffBeforeAPauseArrivesMayStartTasks) {  // R51, R155
  const Outcome outcome = Simulate(Scenario::FromSeed(690218823));
  EXPECT_EQ(outcome.failures, std::vector<std::string>());
  EXPECT_GT(outcome.coverage.Of("seen.start_while_cut_off"), 0u);
}

TEST(Seeds, ABatchWaitsForACopyThatOnlyAHelloHasNamed) {  // R148
  EXPECT_EQ(Simulate(Scenario::FromSeed(3403534557)).failures, std::vector<std::string>());
}

TEST(Seeds, ATaskFailsIfOneHostLacksItsProgramAndTheOtherHasAFullDisk) {  // R114, R147
  const Outcome outcome = Simulate(Scenario::FromSeed(1689697904));
  EXPECT_EQ(outcome.failures, std::vector<std::string>());
  EXPECT_GT(outcome.coverage.Of("fault.output_lost"), 0u);
  EXPECT_GT(outcome.coverage.Of("seen.final_not_started"), 0u);
}

TEST(Seeds, TheFollowersOfABatchStartIfItsLastSuccessHaltsIt) {  // R156, R169
  const Outcome outcome = Simulate(Scenario::FromSeed(4136190867));
  EXPECT_EQ(outcome.failures, std::vector<std::string>());
  EXPECT_GT(outcome.coverage.Of("seen.start_after"), 0u);
}

}  // namespace
}  // namespace fanmill::sim
