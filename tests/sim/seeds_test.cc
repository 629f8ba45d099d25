// These seeds reach rare states that the usual ranges of seeds do not reach.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/sim/cluster.h"
#include "tests/sim/roles.h"

namespace fanmill::sim {
namespace {

Outcome PassesRun(const Scenario& run) {
  Outcome outcome = Simulate(run);
  EXPECT_EQ(outcome.failures, std::vector<std::string>());
  return outcome;
}

Outcome PassesSeed(uint64_t seed) { return PassesRun(Scenario::FromSeed(seed)); }

// If a change of the messages makes a seed miss its state, other events of its plan soon reach it.
Scenario WithEvents(uint64_t seed, uint64_t events) {
  Scenario run = Scenario::FromSeed(seed);
  run.seed = events;
  return run;
}

// In this run, a full disk is one of the three hosts that cannot run a task. R114, R147
TEST(Seeds, AFullDiskCountsAmongTheHostsThatFailATask) {
  const Outcome outcome = PassesSeed(1000001296);
  EXPECT_GT(outcome.coverage.Of("fault.output_lost"), 0u);
  EXPECT_GT(outcome.coverage.Of("seen.final_not_started"), 0u);
}

TEST(Seeds, TasksReturnToTheOnlyGoodHostAfterItsDiskWasFull) {  // R114
  const Outcome outcome = PassesSeed(163029426);
  EXPECT_GT(outcome.coverage.Of("fault.output_lost"), 0u);
}

TEST(Seeds, ALateCopyThatCannotStartStopsNoOther) {  // R149
  PassesSeed(3759447921);
}

TEST(Seeds, ALeapOfTheClockMakesACopySeemOlder) {  // R149
  EXPECT_GT(PassesSeed(6452959743).coverage.Of("seen.copy_stopped"), 0u);
}

TEST(Seeds, ABatchReachesItsEndAgainAfterTheBookIsLost) {  // R97
  const Outcome outcome = PassesSeed(1163059947);
  EXPECT_GT(outcome.coverage.Of("seen.end_lost"), 0u);
}

TEST(Seeds, TheFollowersOfAPrunedAndForgottenBatchAreCancelled) {  // R170
  const Outcome outcome = PassesRun(WithEvents(1163030161, 17));
  EXPECT_GT(outcome.coverage.Of("seen.cancelled_after_each"), 0u);
}

TEST(Seeds, ABatchEndsWhoseEndOnlyTheVentilatorKnows) {  // R96
  PassesSeed(2000000456);
}

TEST(Seeds, AWorkerDropsTheResultsOfABatchThatIsHeldAgain) {  // R37
  PassesSeed(2000000957);
}

TEST(Seeds, AnAckOfALostLedgerOvertakesNoAnswer) {  // R110
  PassesSeed(2000001361);
}

TEST(Seeds, ADrainSparesTheWorkerThatGetsTheNumberAfterARestore) {  // R131
  PassesSeed(2073257310);
}

TEST(Seeds, TheResultsOfABatchOutliveItsLostReport) {  // R97
  const Outcome outcome = PassesRun(WithEvents(391989221, 3));
  EXPECT_GT(outcome.coverage.Of("seen.report_lost"), 0u);
}

TEST(Seeds, NoTaskRunsAgainBecauseTheSinkOftenLacksRoomForAMoment) {  // R32
  const Outcome outcome = PassesSeed(3134560344);
  EXPECT_GT(outcome.coverage.Of("node.R231"), 0u);
}

TEST(Seeds, AWorkerThatIsCutOffBeforeAPauseArrivesMayStartTasks) {  // R51, R155
  const Outcome outcome = PassesRun(WithEvents(690218823, 275));
  EXPECT_GT(outcome.coverage.Of("seen.start_while_cut_off"), 0u);
}

// The worker holds slow tasks. About one seed in 100 delays the pause's row until after the cut.
TEST(Seeds, AWorkerThatIsCutOffBeforeAPauseIsDurableMayStartTasks) {  // R154, R155
  Scenario run;
  run.plan.workers.resize(1);
  BatchPlan& batch = run.plan.batches.emplace_back();
  batch.tasks = 120;
  batch.run_min = batch.run_max = Millis(1);
  batch.slow.Add(100, 120);
  batch.steps = {{Seconds(1), v1::SteerBatch::PAUSE}, {Seconds(5), v1::SteerBatch::RESUME}};
  run.faults.slow_disk = true;
  run.faults.Add({Incident::kSever, kFirstWorkerHost, Millis(2500)});
  run.faults.Add({Incident::kCut, kFirstWorkerHost, Millis(2500), Seconds(5)});
  Outcome outcome;
  while (outcome.coverage.Of("seen.start_while_cut_off") == 0 && ++run.seed <= 1000) {
    outcome = Simulate(run);
    EXPECT_EQ(outcome.failures, std::vector<std::string>()) << run.seed;
  }
  EXPECT_GT(outcome.coverage.Of("node.R51"), 0u);
  EXPECT_GT(outcome.coverage.Of("seen.start_while_cut_off"), 0u);
}

TEST(Seeds, ALateAppendDoesNotHideALostSeal) {  // R215
  PassesSeed(2410796189);
}

TEST(Seeds, ABatchCountsAsReadWhileTheSlicesOfItsLastReplyTravel) {  // R68
  const Outcome outcome = Simulate(Scenario::FromSeed(910795487));
  EXPECT_EQ(outcome.failures, std::vector<std::string>());
  EXPECT_GT(outcome.coverage.Of("seen.dropped_results"), 0u);
}

TEST(Seeds, ABatchWaitsForACopyThatOnlyAHelloHasNamed) {  // R148
  PassesSeed(3403534557);
}

TEST(Seeds, ATaskFailsIfOneHostLacksItsProgramAndTheOtherHasAFullDisk) {  // R114, R147
  const Outcome outcome = PassesSeed(1689697904);
  EXPECT_GT(outcome.coverage.Of("fault.output_lost"), 0u);
  EXPECT_GT(outcome.coverage.Of("seen.final_not_started"), 0u);
}

TEST(Seeds, TheFollowersOfABatchStartIfItsLastSuccessHaltsIt) {  // R156, R169
  const Outcome outcome = PassesSeed(4136190867);
  EXPECT_GT(outcome.coverage.Of("seen.start_after"), 0u);
}

TEST(Seeds, ACalledGangRunsBesideALostCopyOfItsCaller) {  // R283
  PassesSeed(6794490270);
}

TEST(Seeds, ACalleeBorrowsAlthoughTheGangOfItsOwnerHasReservedAllHosts) {  // R198
  PassesSeed(6038036688);
}

TEST(Seeds, AnOutcomeStaysKnownAfterHeartbeatsWereLost) { PassesSeed(825684558); }  // R278

TEST(Seeds, AReaderStartsAgainAfterTheSinkHasLostItsPlace) {  // R110
  PassesSeed(2825693218);
}

TEST(Seeds, CongestionKeepsNoLeaseOfAReplacedWorker) { PassesSeed(5825684779); }  // R254

TEST(Seeds, ACallerThatRunsAloneLeavesRoomForItsGang) { PassesSeed(6420250851); }  // R54

TEST(Seeds, AGangAvoidsTheRoomOfAnAdoptedCopy) { PassesSeed(6374667438); }  // R283

TEST(Seeds, ASuspendedWorkerReadsRepliesFromBeforeAPause) { PassesSeed(1374669134); }  // R51

TEST(Seeds, AnEndThatIsLostWithTheBookCancelsTheFollowers) {  // R169
  PassesSeed(4374669843);
}

TEST(Seeds, AStoppedCopyLeavesItsLaneEmpty) { PassesSeed(3049255299); }  // R35, R54

TEST(Seeds, AReportIsLostWithTheBookBeforeItIsFinal) { PassesSeed(1049256817); }  // R97

TEST(Seeds, ANewSinkIsAskedAboutTheResultsOfAnUnstartedBatch) {  // R110, R172
  PassesSeed(2532941567);
}

TEST(Seeds, AResultLargerThanTheFreeSpaceWaitsForMore) { PassesSeed(1450270661); }  // R65

TEST(Seeds, TheOnlyLargeHostGetsLargeTasksWhileItIsSetAside) {  // R116, R167
  PassesSeed(1481216270);
}

TEST(Seeds, AHaltStopsTheCopiesOfABatchThatHasJustEnded) { PassesSeed(421748761); }  // R92

TEST(Seeds, AFullSpoolReturnsNoTask) { PassesSeed(5825685854); }  // R251

TEST(Seeds, TheTasksBehindAFullLinkMoveToIdleWorkers) { PassesSeed(5825691928); }  // R251

}  // namespace
}  // namespace fanmill::sim
