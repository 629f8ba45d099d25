// Owners get equal shares of the cluster, and so do the batches of one owner. R94, R162
#include <vector>

#include "tests/ventilator/played_cluster.h"

namespace fanmill {
namespace {

// It has one worker with four slots.
class Turns : public PlayedCluster {
 protected:
  Turns() { AddWorkers(1, {}); }
};

using Owners = PlayedCluster;

TEST_F(Turns, LongTasksGetHalfOfTheSlotsOfAStreamAtOnce) {
  Submit(kEndless, Millis(1));
  Play(Millis(500));
  const Played& eight = Submit(8, Seconds(2));
  Play(Seconds(9));
  ASSERT_EQ(eight.ended, 8U);
  EXPECT_LE(eight.starts[1], Millis(60));
}

TEST_F(Turns, ADeclaredCostDelaysNoTask) {
  Submit(kEndless, Millis(1));
  Play(Millis(500));
  const Played& twelve = Submit(12, Millis(500), {.expected = Seconds(60)});
  Play(Seconds(4));
  ASSERT_EQ(twelve.starts.size(), 12U);
  EXPECT_LE(twelve.starts[1], Millis(60));
  EXPECT_LE(twelve.took, Millis(3500));  // Half of the slots need 3 s.
}

TEST_F(Turns, TasksThatMayNotRunAgainStartBesideAStreamAndNeverWaitOnTheWorker) {
  Submit(kEndless, Millis(1));
  Play(Millis(500));
  const Played& four = Submit(4, Millis(500), {.no_rerun = true});
  Play(Millis(200));
  EXPECT_EQ(four.starts.size(), 2U);
  Play(Millis(1300));
  EXPECT_EQ(four.ended, 4U);
}

TEST_F(Turns, ShortAndLongTasksGetEqualTime) {
  const Played& stream = Submit(kEndless, Millis(1));
  const Played& slow = Submit(1000, Millis(300));
  Play(Seconds(8));
  EXPECT_NEAR(SecondsRun(stream), 16, 1.5);
  EXPECT_NEAR(SecondsRun(slow), 16, 1.5);
}

TEST_F(Turns, AShortBatchGetsTheNextFreeSlotsOfALongOne) {
  Submit(60, Seconds(6));
  Play(Seconds(1));
  const Played& later = Submit(20, Millis(500));
  Play(Seconds(12));
  EXPECT_LE(later.took, Seconds(11));
}

TEST_F(Turns, TasksOfHoursLeaveAStreamItsHalf) {
  const Played& stream = Submit(kEndless, Millis(1));
  Play(Millis(500));
  const Played& hours = Submit(100, Seconds(3600));
  Play(Seconds(1));
  const double before = SecondsRun(stream);
  Play(Seconds(2));
  EXPECT_EQ(hours.running(), 2U);
  EXPECT_NEAR(SecondsRun(stream) - before, 4, 0.1);
}

TEST_F(Turns, NoTaskWaitsOnAWorkerWhoseSlotsAllRunLongTasksOfAnotherBatch) {
  Submit(kEndless, Millis(1));
  Play(Millis(500));
  Submit(4, Seconds(3600), {.priority = 1});
  Play(Seconds(1));
  EXPECT_EQ(waiting(), 0U);
}

TEST_F(Turns, ManyStreamsHoldNoMoreWorkAheadThanOne) {
  for (int i = 0; i < 20; ++i) Submit(kEndless, Millis(1));
  Play(Seconds(1));
  const Played& late = Submit(1, Millis(500));
  Play(Seconds(1));
  ASSERT_EQ(late.starts.size(), 1U);
  EXPECT_LE(late.starts[0], Millis(200));
}

TEST_F(Turns, TheTimeThatABatchRanAloneDoesNotCountAgainstIt) {
  const Played& first = Submit(kEndless, Millis(10));
  Play(Seconds(20));
  const double before = SecondsRun(first);
  Submit(kEndless, Millis(10));
  Play(Seconds(2));
  EXPECT_NEAR(SecondsRun(first) - before, 4, 0.5);
}

TEST_F(Turns, NewBatchesDoNotStarveAnOldOne) {
  const Played& stream = Submit(kEndless, Millis(1));
  Play(Millis(500));
  // The slots can run 40 such tasks a second, so some always wait.
  for (int i = 0; i < 8; ++i) Submit(1, Millis(100));
  for (int second = 0; second < 3; ++second) {
    const uint64_t before = stream.ended;
    for (int i = 0; i < 40; ++i) {
      Submit(1, Millis(100));
      Play(Millis(25));
    }
    EXPECT_GT(stream.ended, before) << second;
  }
}

TEST_F(Turns, StreamsOfDifferentCostsGetEqualTime) {
  const Played& fast = Submit(kEndless, Millis(2), {.owner = "alice"});
  const Played& slow = Submit(kEndless, Millis(150), {.owner = "bob"});
  Play(Seconds(20));
  EXPECT_NEAR(SecondsRun(fast), 40, 4);
  EXPECT_NEAR(SecondsRun(slow), 40, 4);
}

TEST_F(Turns, AHigherPriorityGoesFirstOnlyAmongTheBatchesOfItsOwner) {
  const Played& low = Submit(kEndless, Seconds(2), {.owner = "alice"});
  const Played& high = Submit(kEndless, Seconds(2), {.owner = "alice", .priority = 5});
  const Played& other = Submit(kEndless, Seconds(2), {.owner = "bob"});
  Play(Seconds(9));
  EXPECT_EQ(low.running(), 0U);
  EXPECT_EQ(high.running(), 2U);
  EXPECT_EQ(other.running(), 2U);
  EXPECT_EQ(rig().Progress(low.id).waiting(),
            "all 4 slots are in use (alice 2, bob 2); batch 2 has a higher priority");
}

TEST_F(Turns, ABatchBelowZeroGetsOnlySlotsThatNoOtherBatchCanUse) {
  const Played& idle = Submit(kEndless, Seconds(2), {.owner = "alice", .priority = -1});
  const Played& three = Submit(kEndless, Seconds(2), {.owner = "bob", .max_running = 3});
  Play(Seconds(9));
  EXPECT_EQ(three.running(), 3U);
  EXPECT_EQ(idle.running(), 1U);
}

TEST_F(Turns, FiveOwnersShareFourSlots) {
  std::vector<const Played*> batches;
  for (const int ms : {20, 300, 2000, 5000, 10'000}) {
    batches.push_back(&Submit(kEndless, Millis(ms), {.owner = std::to_string(ms)}));
  }
  Play(Seconds(200));
  for (const Played* batch : batches) EXPECT_NEAR(SecondsRun(*batch), 160, 40) << batch->id;
}

TEST_F(Turns, StatusNamesTheHoldersOfTheSlots) {
  Submit(100, Seconds(60), {.owner = "alice"});
  const Played& later = Submit(10, Seconds(1), {.owner = "bob"});
  const pb::BatchProgress progress = rig().Progress(later.id);
  EXPECT_EQ(progress.waiting(),
            "all 4 slots are in use (alice 4); this batch gets the next free one");
  EXPECT_EQ(progress.wait_kind(), pb::WAIT_TURN);
  EXPECT_TRUE(progress.passing());
  EXPECT_EQ(progress.startable(), 10U);
  EXPECT_EQ(progress.places(), 4U);
}

TEST_F(Owners, GetEqualSharesOfManySmallWorkersWithinOneTask) {
  AddWorkers(20, {.slots = 1});
  const Played& first = Submit(kEndless, Seconds(30), {.owner = "alice"});
  Play(Seconds(1));
  const Played& second = Submit(kEndless, Seconds(3600), {.owner = "bob"});
  Play(Seconds(30));
  EXPECT_EQ(first.running(), 10U);
  EXPECT_EQ(second.running(), 10U);
}

TEST_F(Owners, GetNoMoreForManyBatchesOfOneTask) {
  AddWorkers(8, {.slots = 1});
  const Played& large = Submit(kEndless, Seconds(2), {.owner = "alice"});
  for (int i = 0; i < 50; ++i) Submit(1, Seconds(3), {.owner = "bob"});
  for (int i = 0; i < 5; ++i) {
    Play(Millis(4100));
    EXPECT_EQ(large.running(), 4U) << i;
  }
}

TEST_F(Owners, TakeTurnsByTimeOnASingleSlot) {
  AddWorkers(1, {.slots = 1});
  const Played& slow = Submit(kEndless, Seconds(10), {.owner = "alice"});
  const Played& fast = Submit(kEndless, Millis(100), {.owner = "bob"});
  Play(Seconds(200));
  EXPECT_NEAR(SecondsRun(slow), 100, 10);
  EXPECT_NEAR(SecondsRun(fast), 100, 10);
}

}  // namespace
}  // namespace fanmill
