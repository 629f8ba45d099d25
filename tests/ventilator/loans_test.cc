// Short tasks use the room that a lane keeps for a wide task, and the wide task still starts. R198
#include "tests/ventilator/played_cluster.h"

namespace fanmill {
namespace {

struct Widths {
  BatchTerms narrow, wide;
};

// A task of a minute has a quarter of the worker, and a task of another owner waits for all of it.
class Loans : public PlayedCluster, public testing::WithParamInterface<Widths> {
 protected:
  void SetUp() override {
    AddWorkers(1, {.slots = 4, .memory_bytes = 4 * kGiB, .gpus = 4});
    long_ = &Submit(1, Seconds(60), terms_);
    wide_ = &Submit(1, Seconds(1), GetParam().wide);
  }
  // Play starts tasks only at the end of another one.
  void PlaySeconds(int seconds) {
    for (int step = 0; step < 2 * seconds; ++step) Play(Millis(500));
  }

  BatchTerms terms_ = GetParam().narrow;
  const Played* long_ = nullptr;
  const Played* wide_ = nullptr;
};

TEST_P(Loans, AStreamOfShortTasksFillsTheRoomUntilTheLongTaskEnds) {
  const Played& stream = Submit(kEndless, Millis(700), terms_);
  PlaySeconds(59);
  EXPECT_EQ(stream.running(), 3U);
  EXPECT_GT(stream.ended, 190U);
  PlaySeconds(3);
  EXPECT_EQ(wide_->ended, 1U);
}

TEST_P(Loans, AShortTimeoutNeedsNoTrial) {
  PlaySeconds(2);
  terms_.timeout = Seconds(1);
  const Played& quick = Submit(3, Millis(10), terms_);
  Play(Millis(10));
  EXPECT_EQ(quick.ended, 3U);
}

TEST_P(Loans, TasksThatMayNotRunAgainBorrowToo) {  // R151
  terms_.no_rerun = true;
  const Played& quick = Submit(20, Millis(100), terms_);
  PlaySeconds(15);
  EXPECT_EQ(quick.ended, 20U);
}

TEST_P(Loans, ATaskThatIsKnownToBeLongWaits) {
  terms_.expected = Seconds(40);
  const Played& slow = Submit(1, Seconds(40), terms_);
  PlaySeconds(62);
  EXPECT_EQ(slow.starts, std::vector{Seconds(61)});
}

TEST_P(Loans, TasksOfUnknownLengthDelayTheWideOneByOneTaskAtMost) {
  for (int batch = 0; batch < 12; ++batch) Submit(1, Seconds(20), terms_);
  PlaySeconds(81);
  EXPECT_EQ(wide_->ended, 1U);
}

TEST_P(Loans, TasksThatRunLongerThanExpectedDoNotStarveTheWideOne) {
  terms_.expected = Seconds(2);
  for (int batch = 0; batch < 27; ++batch) {
    Submit(1, Seconds(17), terms_);
    PlaySeconds(3);
  }
  EXPECT_EQ(wide_->ended, 1U);
}

TEST_P(Loans, TheLongTaskAndItsCalleeGetTheirBatchesAtOnce) {
  terms_.caller = long_->id;
  terms_.caller = Submit(1, Seconds(5), terms_).id;
  const Played& inner = Submit(2, Seconds(1), terms_);
  Play(Seconds(1));
  EXPECT_EQ(inner.ended, 2U);
}

TEST_P(Loans, TasksThatSubmitTheirSuccessorsDoNotStarveTheWideOne) {
  terms_.caller = long_->id;
  PlaySeconds(50);
  for (int batch = 0; batch < 10; ++batch) {
    terms_.caller = Submit(1, Seconds(3), terms_).id;
    PlaySeconds(2);
  }
  EXPECT_EQ(wide_->ended, 1U);
}

INSTANTIATE_TEST_SUITE_P(SlotsMemoryGpus, Loans,
                         testing::Values(Widths{{}, {.owner = "bob", .cpus = 4}},
                                         Widths{{.memory_bytes = kGiB},
                                                {.owner = "bob", .memory_bytes = 4 * kGiB}},
                                         Widths{{.gpus = 1}, {.owner = "bob", .gpus = 4}}));

using ACaller = PlayedCluster;

TEST_F(ACaller, ThatLeavesRoomForTheWideTaskGetsNoLoan) {
  AddWorkers(1, {});
  const uint32_t driver = Submit(1, Seconds(600)).id;
  Submit(kEndless, Millis(700), {.caller = driver});
  Submit(kEndless, Millis(1130), {.caller = driver});
  Play(Seconds(3));
  const Played& wide = Submit(1, Seconds(1), {.owner = "bob", .cpus = 3});
  Play(Seconds(4));
  EXPECT_EQ(wide.ended, 1U);
}

TEST(ARetryWithMoreMemory, LendsItsRoomToTheShortTasksOfItsBatch) {  // R167
  Rig rig;
  rig.Tell();
  rig.worker_answers = true;
  JoinWorker(rig, 1, {.memory_bytes = 2 * kGiB});
  pb::Spec spec = SpecWith({.memory_bytes = kGiB, .expected = Seconds(1)});
  spec.mutable_needs()->set_memory_max_bytes(2 * kGiB);
  StartBatchWith(rig, 9, spec);
  const std::vector<pb::TaskChunk> first = rig.Chunks();
  rig.holds[1] = {first.at(1).chunk()};
  rig.Ack(KillOf(first[0]));
  rig.Pass(Seconds(4));
  rig.AckWhole({rig.Chunks().at(0).chunk()});
  rig.AckWhole({first[1].chunk(), rig.Chunks().at(0).chunk()});
  EXPECT_EQ(Rig::Tasks(rig.Chunks()), std::vector<uint64_t>{0});
}

}  // namespace
}  // namespace fanmill
