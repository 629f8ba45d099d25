// Batches before their start: the queue, earlier batches, quiet batches, and the pages of a status.
#include "lib/core/range_set.h"
#include "tests/controller/fixture.h"

namespace fanmill {
namespace {

class QueueTest : public ControllerTest {
 protected:
  void SetUp() override {
    options_.line_width = 2;
    options_.started_per_owner_max = 4;
    options_.page_batches_max = 3;
    options_.cancels_max = 2;
    Boot();
    Assemble(1);
  }

  // Returns the progress of a sealed batch, which the next heartbeat lists.
  pb::BatchProgress& Add(uint32_t batch, const std::string& owner = "alice") {
    pb::BatchProgress& progress = told_[batch] = Progress(batch);
    progress.set_sealed(true);
    progress.set_owner(owner);
    return progress;
  }
  void End(uint32_t batch, uint64_t failed) {
    Summary(Closed(batch, 10 - failed, failed));
    Give(101, Account(101, batch));
  }
  pb::BatchPhase Phase(uint32_t batch) { return Ask(pb::Command::STATUS, batch).states(0).phase(); }
  pb::BatchProgress Shown(uint32_t batch) { return Ask(pb::Command::STATUS, batch).batches(0); }
  // Sends a heartbeat that lists no batch. Returns the batches that the reply misses.
  RangeSet BeatQuietly(uint32_t first, uint32_t last) {
    RangeSet batches;
    batches.Add(first, last + 1);
    pb::Envelope beat = Beat(pb::VENTILATOR, 1);
    *beat.mutable_heartbeat()->mutable_quiet() = batches.Pack();
    Give(1, beat);
    RangeSet::Unpack(heard_.missing(), UINT64_MAX, &batches);
    return batches;
  }

  bool MayRun(uint32_t batch) {
    RangeSet batches;
    return RangeSet::Unpack(State().may_run(), UINT32_MAX, &batches) && batches.Contains(batch);
  }
};

TEST_F(QueueTest, StartsTheNextBatchOfALineWhenAnEarlierOneHasNoTaskWaiting) {  // R173
  for (uint32_t batch = 1; batch <= 4; ++batch) Add(batch);
  VentilatorBeats();
  EXPECT_EQ(Phase(2), pb::RUNNING);
  EXPECT_EQ(Phase(3), pb::FORMING);
  EXPECT_EQ(Shown(3).wait_kind(), pb::WAIT_TURN);
  told_[1].set_started(true);
  VentilatorBeats();
  EXPECT_EQ(Phase(3), pb::RUNNING);
  EXPECT_EQ(Phase(4), pb::FORMING);
}

TEST_F(QueueTest, ShowsNoBatchAsEndedThatTheVentilatorHasYetToList) {  // R17, R69, R172
  Boot();
  RangeSet omitted;
  omitted.Add(1);
  pb::Envelope beat = Beat(pb::VENTILATOR, 1);
  *beat.mutable_heartbeat()->mutable_quiet() = omitted.Pack();
  *beat.mutable_heartbeat()->add_batches() = Add(2);
  Give(1, beat);
  EXPECT_TRUE(MayRun(1));
  Add(1);
  VentilatorBeats();
  EXPECT_FALSE(State().has_may_run());
}

TEST_F(QueueTest, ShowsNoBatchAsEndedThatTheBookLacksAfterARestart) {  // R69
  Add(2);
  VentilatorBeats();
  ASSERT_EQ(Phase(2), pb::RUNNING);
  Boot();
  ASSERT_EQ(State().batches_through(), 2u);
  EXPECT_TRUE(MayRun(1));
}

TEST_F(QueueTest, StartsTheBatchesOfAGroupUpToTheLimitOfTheOwner) {  // R208
  for (uint32_t batch = 1; batch <= 5; ++batch) Add(batch).set_group(7);
  VentilatorBeats();
  EXPECT_EQ(Phase(4), pb::RUNNING);
  EXPECT_EQ(Phase(5), pb::FORMING);
}

TEST_F(QueueTest, KeepsTheGroupOfAnEndedBatchThroughARestart) {  // R208
  Add(1).set_group(7);
  VentilatorBeats();
  End(1, 0);
  EXPECT_EQ(Shown(1).group(), 7u);
  Boot();
  EXPECT_TRUE(BeatQuietly(1, 1).Contains(1));
  VentilatorBeats();
  EXPECT_EQ(Phase(1), pb::DONE);
  EXPECT_EQ(Shown(1).group(), 7u);
}

TEST_F(QueueTest, StartsEnoughSmallBatchesToFillAllSlots) {  // R173
  for (uint32_t batch = 1; batch <= 4; ++batch) Add(batch).set_tasks(1);
  VentilatorBeats();
  EXPECT_EQ(Phase(4), pb::RUNNING);
}

TEST_F(QueueTest, OtherOwnersPrioritiesAndNeedsDoNotWaitInTheLine) {  // R173
  for (uint32_t batch = 1; batch <= 3; ++batch) Add(batch);
  Add(4, "");
  Add(5).set_priority(1);
  Add(6).mutable_needs()->set_cpus(2);
  VentilatorBeats();
  EXPECT_EQ(Phase(3), pb::FORMING);
  for (const uint32_t batch : {4, 5, 6}) EXPECT_EQ(Phase(batch), pb::RUNNING) << batch;
  Add(7).set_priority(2);
  Add(8).set_priority(2);
  VentilatorBeats();
  EXPECT_EQ(Phase(7), pb::RUNNING);
  EXPECT_EQ(Phase(8), pb::FORMING) << "the owner is at the limit";
}

TEST_F(QueueTest, PausedBatchesDoNotUseUpTheStartsOfTheirOwner) {  // R173
  for (uint32_t batch = 1; batch <= 6; ++batch) {
    Add(batch).set_paused(true);
    told_[batch].set_waiting("paused");
  }
  VentilatorBeats();
  told_[1].set_started(true);
  told_[2].set_started(true);
  Add(7);
  VentilatorBeats();
  EXPECT_EQ(Shown(3).wait_kind(), pb::WAIT_PAUSED);
  EXPECT_EQ(Phase(3), pb::FORMING);
  EXPECT_EQ(Phase(7), pb::RUNNING);
  told_[6].set_paused(false);
  VentilatorBeats();
  EXPECT_EQ(Phase(6), pb::RUNNING);
}

TEST_F(QueueTest, NamesTheClosestWorkerIfNoneSuits) {  // R164
  Add(1).mutable_needs()->set_cpus(8);
  Add(2).mutable_needs()->add_not_on("box");
  VentilatorBeats();
  EXPECT_EQ(Shown(1).waiting(), "no worker has 8 CPUs; the closest, box, has 4 CPUs");
  EXPECT_EQ(Shown(1).wait_kind(), pb::WAIT_NO_WORKER);
  EXPECT_EQ(Shown(2).waiting(), "no worker matches --not-on box");
}

TEST_F(QueueTest, StartsABatchWhenAllItsEarlierBatchesHaveSucceeded) {  // R169
  Add(1);
  Add(2);
  pb::Order& order = *Add(3).mutable_order();
  order.add_after(1);
  order.add_after(2);
  told_[3].set_tasks(0);
  VentilatorBeats();
  EXPECT_EQ(Shown(3).waiting(), "waiting for batch 1 to succeed, and for 1 other batch");
  End(1, 0);
  EXPECT_EQ(Shown(3).wait_kind(), pb::WAIT_EARLIER_BATCH);
  End(2, 0);
  EXPECT_EQ(Phase(3), pb::RUNNING);
}

TEST_F(QueueTest, AFailureCancelsTheChainWithADurableReasonAndReleasesAfterAny) {  // R169
  Add(1);
  Add(2).mutable_order()->add_after(1);
  Add(3).mutable_order()->add_after(2);
  Add(4).mutable_order()->add_after_any(1);
  VentilatorBeats();
  End(1, 1);
  EXPECT_EQ(Phase(4), pb::RUNNING);
  Boot();
  VentilatorBeats();
  EXPECT_EQ(Phase(2), pb::DRAINING);
  EXPECT_EQ(Shown(2).cancel_reason(), "batch 1 failed");
  Give(101, Receipt(101, 2, Ask(pb::Command::STATUS, 2).states(0).generation()));
  pb::BatchSummary summary = Closed(2, 0);
  summary.set_cancelled(true);
  Summary(summary);
  EXPECT_EQ(Phase(2), pb::BATCH_CANCELLED);
  EXPECT_EQ(Shown(2).cancel_reason(), "batch 1 failed");
  EXPECT_EQ(Shown(3).cancel_reason(), "batch 2 was cancelled");
}

TEST_F(QueueTest, AStartHasTheWorstEndOfTheNamedBatchesEvenWithoutTheirReports) {  // R278
  options_.reports_max = 1;
  Boot();
  for (const uint32_t batch : {1, 2, 3}) {
    Add(batch).mutable_halted()->set_on_ok(batch == 2);
    VentilatorBeats();
    End(batch, batch == 3 ? 0 : 1);
  }
  EXPECT_TRUE(Shown(1).only_phase());
  for (const uint32_t batch : {4, 5}) {
    pb::Order& order = *Add(batch).mutable_order();
    for (const uint32_t earlier : {1, 2, 3}) order.add_after_any(earlier);
  }
  told_[5].mutable_conditions()->add_after_any(2);
  VentilatorBeats();
  Boot();
  EXPECT_EQ(Ask(pb::Command::STATUS, 4).states(0).earlier_end(), pb::BATCH_FAILED);
  EXPECT_EQ(Ask(pb::Command::STATUS, 5).states(0).earlier_end(), pb::DONE);
}

TEST_F(QueueTest, AHaltOnSuccessAndExcusedFailuresSatisfyAfter) {  // R169
  Add(1).mutable_halted()->set_on_ok(true);
  Add(2);
  for (const uint32_t batch : {3, 4}) {
    pb::Order& order = *Add(batch).mutable_order();
    order.add_after(1);
    order.add_after(2);
    order.add_excused()->set_batch(2);
    order.mutable_excused(0)->set_failed(batch);
  }
  VentilatorBeats();
  End(1, 9);
  End(2, 4);
  EXPECT_EQ(Shown(3).cancel_reason(), "batch 2 failed");
  EXPECT_EQ(Phase(4), pb::RUNNING);
}

TEST_F(QueueTest, AfterAnyWaitsForTheBatchesBehindACancelledChainWhoseReportsAreGone) {  // R169
  options_.reports_max = 1;
  Boot();
  Add(1);
  Add(2);
  Add(3).mutable_order()->add_after(1);
  told_[3].mutable_order()->add_after(2);
  for (const uint32_t batch : {4, 5}) Add(batch).mutable_order()->add_after(3);
  Add(6).mutable_order()->add_after_any(4);
  VentilatorBeats();
  End(2, 1);
  for (const uint32_t batch : {3, 4, 5}) {
    Give(101, Receipt(101, batch, Ask(pb::Command::STATUS, batch).states(0).generation()));
    pb::BatchSummary summary = Closed(batch, 0);
    summary.set_cancelled(true);
    Summary(summary);
  }
  Boot();
  VentilatorBeats();
  EXPECT_TRUE(Shown(4).only_phase());
  EXPECT_EQ(Shown(6).waiting(), "waiting for batch 1 to end");
  End(1, 0);
  EXPECT_EQ(Phase(6), pb::RUNNING);
}

TEST_F(QueueTest, CancelsManyFollowersInPortions) {  // R169
  Add(1);
  for (uint32_t batch = 2; batch <= 4; ++batch) Add(batch).mutable_order()->add_after(1);
  Add(5, "bob");
  Add(6, "bob").mutable_order()->add_after(5);
  VentilatorBeats();
  End(1, 1);
  End(5, 0);
  EXPECT_EQ(Phase(3), pb::DRAINING);
  EXPECT_EQ(Phase(4), pb::FORMING);
  EXPECT_EQ(Phase(6), pb::RUNNING) << "the follower of a success does not wait for the cancels";
  Give(101, Receipt(101, 2, Ask(pb::Command::STATUS, 2).states(0).generation()));
  pb::BatchSummary summary = Closed(2, 0);
  summary.set_cancelled(true);
  Summary(summary);
  EXPECT_EQ(Phase(4), pb::DRAINING);
}

TEST_F(QueueTest, CancelsABatchWhoseEarlierBatchIsLost) {  // R169
  Add(2).mutable_order()->add_after(1);
  VentilatorBeats();
  EXPECT_EQ(Shown(2).cancel_reason(), "the end of batch 1 is unknown");
}

TEST_F(QueueTest, TheStartTimeoutCountsFromTheEndOfTheEarlierBatch) {  // R169
  Add(1);
  Add(2).mutable_order()->add_after(1);
  told_[2].set_min_workers(2);
  told_[2].set_start_timeout_us(1'000'000);
  VentilatorBeats();
  Wait(Seconds(2));
  End(1, 0);
  Wait(Millis(999));
  EXPECT_EQ(Phase(2), pb::FORMING);
  Wait(Millis(1));
  EXPECT_EQ(Phase(2), pb::RUNNING);
}

TEST_F(QueueTest, ABatchWithAfterEachStartsWithItsEarlierBatch) {  // R173
  Add(1).set_hold(true);
  Add(2).mutable_order()->set_after_each(1);
  VentilatorBeats();
  EXPECT_EQ(Shown(2).waiting(), "waiting for batch 1 to start");
  Ask(pb::Command::START, 1);
  EXPECT_EQ(Phase(2), pb::RUNNING);
}

TEST_F(QueueTest, KeepsQuietBatchesAndAsksForThemAfterARestart) {  // R172
  for (uint32_t batch = 1; batch <= 3; ++batch) Add(batch).set_hold(true);
  VentilatorBeats();
  EXPECT_TRUE(BeatQuietly(1, 3).empty());
  EXPECT_EQ(Shown(3).wait_kind(), pb::WAIT_HELD);
  BeatQuietly(1, 2);
  EXPECT_EQ(Shown(3).waiting(), "the ventilator no longer has this batch");
  Boot();
  EXPECT_EQ(BeatQuietly(1, 2).size(), 2u);
  EXPECT_FALSE(Ask(pb::Command::STATUS).knows_all_batches());
  VentilatorBeats();
  EXPECT_TRUE(Ask(pb::Command::STATUS).knows_all_batches());
}

TEST_F(QueueTest, AsksForAQuietBatchThatOnlyAHeartbeatForAnEarlierControllerHasListed) {  // R172
  pb::Envelope delayed = Beat(pb::VENTILATOR, 1);
  *delayed.mutable_heartbeat()->add_batches() = Add(1);
  delayed.mutable_heartbeat()->set_state_version(State().version());
  Boot();
  Give(1, delayed);
  EXPECT_FALSE(Ask(pb::Command::STATUS).knows_all_batches());
  EXPECT_EQ(BeatQuietly(1, 1).size(), 1u);
}

TEST_F(QueueTest, ListsBatchesInPages) {  // R174
  for (uint32_t batch = 1; batch <= 6; ++batch) Add(batch);
  VentilatorBeats();
  End(2, 0);
  EXPECT_EQ(Ask(pb::Command::STATUS).batches_size(), 4);
  pb::Envelope next = Command(pb::Command::STATUS);
  next.mutable_command()->set_batches_from(Answer().batches_next());
  Give(9, next);
  ASSERT_EQ(Answer().batches_size(), 2);
  EXPECT_EQ(Answer().batches(0).batch(), 5u);
  EXPECT_EQ(Answer().batches_next(), 0u);
}

TEST_F(QueueTest, ListsOnlyTheNewestEndedBatchesOnRequest) {  // R174
  for (uint32_t batch = 1; batch <= 3; ++batch) Add(batch);
  VentilatorBeats();
  End(1, 0);
  End(2, 0);
  pb::Envelope status = Command(pb::Command::STATUS);
  for (const uint32_t most : {0u, 1u, 2u, 3u}) {
    status.mutable_command()->set_ended_max(most);
    Give(9, status);
    const uint32_t omitted = 2 - std::min(most, 2u);
    EXPECT_EQ(Answer().ended_omitted(), omitted);
    ASSERT_EQ(Answer().batches_size(), static_cast<int>(3 - omitted));
    EXPECT_EQ(Answer().batches(0).batch(), omitted + 1);
  }
}

TEST_F(QueueTest, FindsTheNewestBatchOfAnOwner) {  // R174
  for (uint32_t batch = 1; batch <= 6; ++batch) Add(batch, batch % 2 == 0 ? "alice" : "bob");
  VentilatorBeats();
  pb::Envelope last = Command(pb::Command::STATUS);
  last.mutable_command()->set_last_of("bob");
  Give(9, last);
  ASSERT_EQ(Answer().batches_size(), 1);
  EXPECT_EQ(Answer().batches(0).batch(), 5u);
}

TEST_F(QueueTest, ABriefStatusCountsMostOfVeryManyBatches) {  // R174
  options_.page_batches_max = 4096;
  Boot();
  for (uint32_t batch = 1; batch <= 2000; ++batch) Add(batch).set_hold(true);
  VentilatorBeats();
  pb::Envelope brief = Command(pb::Command::STATUS);
  brief.mutable_command()->set_brief(true);
  Give(9, brief);
  EXPECT_EQ(Answer().batches_size(), 5);
  ASSERT_EQ(Answer().omitted_size(), 1);
  EXPECT_EQ(Answer().omitted(0).batches(), 1995u);
  EXPECT_EQ(Answer().omitted(0).wait_kind(), pb::WAIT_HELD);
}

}  // namespace
}  // namespace fanmill
