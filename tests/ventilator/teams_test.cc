// Tasks that need a share of an item, alone and beside rivals. R240, R241
#include <cstdint>
#include <string>
#include <vector>

#include "tests/ventilator/played_cluster.h"

namespace fanmill {
namespace {

BatchTerms ShareOf(uint32_t shares, const std::string& owner = "alice") {
  return {.owner = owner, .gpus = 1, .shares = shares, .varies = true};
}

class SharedGpus : public PlayedCluster {
 protected:
  static double GpuSeconds(const Played& batch) {
    return SecondsRun(batch) / std::max(1U, batch.terms.shares);
  }
};

TEST_F(SharedGpus, RunFourTasksEach) {  // R240
  AddWorkers(1, {.slots = 16, .gpus = 2});
  for (const bool no_rerun : {false, true}) {
    const Played& batch = Submit(48, Seconds(1), {.gpus = 1, .no_rerun = no_rerun, .shares = 4});
    EXPECT_EQ(rig().Progress(batch.id).places(), 8U);
    EXPECT_EQ(rig().Progress(batch.id).scarce(), "gpu");
    Play(Seconds(7));
    EXPECT_EQ(batch.most_running, 8U);
    EXPECT_EQ(batch.took, Seconds(6));
  }
}

TEST_F(SharedGpus, MixNeitherOwnersNorFractions) {  // R240
  AddWorkers(1, {.slots = 8, .gpus = 1});
  Submit(1, Seconds(60), ShareOf(4));
  const Played& mate = Submit(1, Seconds(60), ShareOf(4));
  const Played& half = Submit(1, Seconds(1), ShareOf(2));
  const Played& bob = Submit(1, Seconds(1), ShareOf(4, "bob"));
  Play(Seconds(20));
  EXPECT_EQ(mate.running(), 1U);
  EXPECT_TRUE(half.starts.empty() && bob.starts.empty());
  EXPECT_EQ(rig().Progress(bob.id).waiting(),
            "no worker has a free share of gpu (alice 1); this batch waits for its turn");
}

TEST_F(SharedGpus, MakeRoomForAnyRivalWithinThreeTasks) {  // R241
  AddWorkers(1, {.slots = 8, .gpus = 2});
  Submit(kEndless, Seconds(1), ShareOf(4));
  for (const std::string owner : {"alice", "bob"}) {
    for (BatchTerms terms :
         {BatchTerms{.gpus = 1}, {.gpus = 2}, {.cpus = 8}, ShareOf(2), ShareOf(4)}) {
      terms.owner = owner;
      Play(Millis(5'300));
      const Played& rival = Submit(1, Seconds(1), terms);
      Play(Seconds(3));
      EXPECT_EQ(rival.starts.size(), 1U) << rival.id;
    }
  }
}

TEST_F(SharedGpus, CloseOnlyOneTeamAndOpenItAgainAfterACancel) {  // R241
  AddWorkers(1, {.slots = 16, .gpus = 2});
  Submit(2, Seconds(600), ShareOf(4));
  const Played& whole = Submit(1, Seconds(1), {.owner = "bob", .gpus = 1});
  Play(Seconds(1));
  const Played& shares = Submit(6, Seconds(600), ShareOf(4));
  Play(Seconds(1));
  EXPECT_EQ(shares.running(), 3U);
  rig().CancelBatch(whole.id);
  Play(Seconds(1));
  EXPECT_EQ(shares.running(), 6U);
}

TEST_F(SharedGpus, CloseAnotherTeamIfOneLingers) {  // R241
  AddWorkers(1, {.slots = 16, .gpus = 2});
  Submit(1, Seconds(3600), ShareOf(4));
  Submit(kEndless, Seconds(1), ShareOf(4));
  for (int round = 0; round < 8; ++round) {
    Play(Seconds(4));
    const Played& whole = Submit(1, Seconds(1), {.owner = "bob", .gpus = 1});
    Play(Seconds(6));
    EXPECT_EQ(whole.starts.size(), 1U);
  }
}

TEST_F(SharedGpus, LendTheSeatsBesideALongMember) {  // R198, R241
  AddWorkers(1, {.slots = 8, .gpus = 1});
  Submit(1, Seconds(60), {.owner = "alice", .gpus = 1, .shares = 4});
  const Played& stream = Submit(kEndless, Seconds(1), ShareOf(4));
  const Played& whole = Submit(1, Seconds(1), {.owner = "bob", .gpus = 1});
  for (int step = 0; step < 620; ++step) Play(Millis(100));
  EXPECT_GT(stream.ended, 150U);
  EXPECT_EQ(whole.starts.size(), 1U);
}

TEST_F(SharedGpus, CloseNoTeamForALowerPriority) {  // R241
  AddWorkers(1, {.slots = 8, .gpus = 1});
  Submit(kEndless, Seconds(1), ShareOf(4));
  Submit(1, Seconds(1), {.owner = "bob", .priority = -1, .gpus = 1});
  Play(Seconds(20));
  EXPECT_EQ(rig().Counted("R241"), 0U);
}

TEST_F(SharedGpus, AreDividedEquallyAmongOwners) {  // R241
  AddWorkers(2, {.slots = 32, .gpus = 3});
  const std::vector<const Played*> batches = {
      &Submit(kEndless, Seconds(1), ShareOf(8)), &Submit(kEndless, Seconds(2), ShareOf(2, "bob")),
      &Submit(kEndless, Millis(300), {.owner = "carol", .gpus = 1})};
  Play(Seconds(100));
  for (const Played* batch : batches) EXPECT_NEAR(GpuSeconds(*batch), 200, 10) << batch->id;
}

TEST_F(SharedGpus, PassBetweenOwnersIfThereIsOnlyOne) {  // R241
  AddWorkers(1, {.slots = 8, .gpus = 1});
  const Played& whole = Submit(kEndless, Seconds(1), {.owner = "bob", .gpus = 1});
  const Played& shares = Submit(kEndless, Seconds(1), ShareOf(4));
  Play(Seconds(100));
  EXPECT_NEAR(GpuSeconds(whole), 50, 3);
  EXPECT_GT(GpuSeconds(shares), 35);
}

TEST_F(SharedGpus, GiveNoClaimToTheSlotsOfOtherOwners) {  // R241
  AddWorkers(1, {.slots = 8, .gpus = 1});
  const Played& shares = Submit(kEndless, Seconds(1), ShareOf(kSharesMax));
  const Played& plain = Submit(kEndless, Seconds(1), {.owner = "bob"});
  Play(Seconds(50));
  EXPECT_NEAR(SecondsRun(shares), SecondsRun(plain), 20);
  EXPECT_NE(rig().Progress(shares.id).scarce(), "gpu");
}

TEST_F(SharedGpus, KeepTheirToolsForAWholeTurn) {  // R199
  AddWorkers(1, {.slots = 8, .gpus = 1});
  BatchTerms terms = ShareOf(4);
  terms.is_tool = true;
  const Played& alice = Submit(kEndless, Millis(200), terms);
  terms.owner = "bob";
  const Played& bob = Submit(kEndless, Millis(200), terms);
  Play(Seconds(60));
  EXPECT_LE(rig().Counted("R241"), 14U);
  EXPECT_NEAR(GpuSeconds(alice), GpuSeconds(bob), 6);
}

// The worker has two GPUs, and the batch has filled a team of two on each.
class TwoTeams : public testing::Test, public Rig {
 protected:
  TwoTeams() {
    Tell();
    JoinWorker(*this, 1, shape_);
    pb::Spec spec = SpecWith(ShareOf(2));
    spec.set_retries(1);
    batch_ = StartBatchWith(*this, 100, spec);
    chunks_ = Chunks();
  }

  void ReportItems() {
    Report(1, [&](pb::LeaseReport& report) {
      for (const pb::TaskChunk& chunk : chunks_) {
        report.add_held()->set_chunk(chunk.chunk());
        pb::RunningTask& task = *report.add_running();
        task.set_chunk(chunk.chunk());
        task.set_items(chunk.team() == chunks_[0].team() ? "gpu=0" : "gpu=1");
      }
    });
  }

  const WorkerShape shape_{.slots = 8, .gpus = 2};
  uint32_t batch_ = 0;
  std::vector<pb::TaskChunk> chunks_;
};

TEST_F(TwoTeams, HaveTheNumbersOfTheirFirstChunks) {  // R240
  ASSERT_EQ(chunks_.size(), 4U);
  for (size_t i = 0; i < 4; ++i) EXPECT_EQ(chunks_[i].team(), chunks_[i % 2].chunk());
}

TEST_F(TwoTeams, CountAsTwoGpusOfTheirOwner) {  // R240
  Say(client, pb::CLIENT, 1, [](pb::Envelope& e) { e.mutable_activity_request(); });
  const pb::ActivityReply reply = Sent(pb::Envelope::kActivityReply).at(0).activity_reply();
  EXPECT_EQ(reply.owners().at(0).items().at(0).count(), 2U);
  EXPECT_EQ(reply.batches().at(0).slots(), 4U);
}

TEST_F(TwoTeams, OutliveTheVentilator) {  // R240
  std::vector<pb::HeldChunk> held;
  for (const pb::TaskChunk& chunk : chunks_) {
    held.emplace_back().set_chunk(chunk.chunk());
    held.back().set_batch(batch_);
    held.back().set_team(chunk.team());
    *held.back().mutable_tasks() = chunk.tasks();
  }
  DispatcherOptions options = RigOptions();
  ++options.epoch;
  Rig again(options, journal);
  again.workers_before = {1};
  again.StartBatch(batch_);
  pb::KnownFacts known;
  known.set_batch(batch_);
  known.set_answered_through(100);
  again.Facts(known);
  JoinWorker(again, 1, shape_, held);
  again.TickAt(again.now + options.facts_soon);
  again.Facts(known);
  EXPECT_TRUE(again.Chunks().empty());
  again.AckWhole({chunks_[1].chunk()});
  const auto next = again.Chunks();
  ASSERT_EQ(next.size(), 1U);
  EXPECT_EQ(next[0].team(), chunks_[1].team());
}

TEST_F(TwoTeams, GiveARetryTheOtherGpu) {  // R201, R240
  ReportItems();
  pb::Ack ack;
  PackDeltas({chunks_[0].chunk()}, ack.mutable_whole());
  *ack.add_failed() = Failure(chunks_[0], 0, 0);
  ack.mutable_failed(0)->set_items("gpu=0");
  Ack(ack);
  EXPECT_EQ(Tasks(Chunks()), std::vector<uint64_t>{4});
  AckWhole({chunks_[1].chunk()});
  EXPECT_EQ(Tasks(Chunks()), std::vector<uint64_t>{0});
}

TEST_F(TwoTeams, TakeNoMembersOnAGpuThatIsSetAside) {  // R202, R240
  ReportItems();
  FromWorker(1, [&](pb::Envelope& e) {
    e.mutable_finished()->set_batch(batch_);
    for (int i = 0; i < 5; ++i) e.mutable_finished()->add_failed_items("gpu=0");
  });
  AckWhole({chunks_[0].chunk()});
  AckWhole({chunks_[2].chunk()});
  EXPECT_TRUE(Chunks().empty());
  AckWhole({chunks_[1].chunk()});
  EXPECT_EQ(Chunks().at(0).team(), chunks_[1].team());
  Pass(Seconds(1));
  EXPECT_EQ(Chunks().size(), 1U) << "the test of the GPU is one task";
}

TEST(AShare, TakesAFreeGpuOfAnyWorkerBeforeItJoinsATeam) {  // R240
  Rig rig;
  rig.Tell();
  for (const uint64_t worker : {1, 2, 3}) JoinWorker(rig, worker, {.gpus = 1});
  for (int batch = 0; batch < 4; ++batch) {
    StartBatchWith(rig, 1, SpecWith(ShareOf(4)));
    const pb::TaskChunk chunk = rig.Chunks().at(0);
    EXPECT_EQ(chunk.team() == chunk.chunk(), batch < 3);
  }
}

}  // namespace
}  // namespace fanmill
