// Random workers, owners and needs: no owner starves, and no batch of its highest priority. R162
#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "lib/core/random.h"
#include "tests/ventilator/played_cluster.h"

namespace fanmill {
namespace {

using Starvation = PlayedCluster;

TEST_F(Starvation, ABatchGetsATurnOfItsOwnerThatTasksWithItemsWouldAlwaysTake) {
  AddWorkers(1, {.slots = 2, .gpus = 1});
  Submit(1000, Seconds(2), {.owner = "bob"});
  Submit(1000, Millis(500), {.owner = "alice", .gpus = 1});
  Play(Seconds(10));
  const Played& plain = Submit(3, Seconds(1), {.owner = "alice"});
  Play(Seconds(40));
  EXPECT_EQ(plain.ended, 3U);
}

TEST_F(Starvation, OverdueBatchesOfOneOwnerDoNotTakeSlotAfterSlot) {
  AddWorkers(1, {.slots = 8, .gpus = 1});
  const Played& other = Submit(1000, Millis(500), {.owner = "bob"});
  Submit(1000, Millis(300), {.owner = "alice", .gpus = 1});
  for (int batch = 0; batch < 20; ++batch) Submit(1, Seconds(3600), {.owner = "alice"});
  Play(Seconds(100));
  EXPECT_GE(other.running(), 3U);
}

TEST_F(Starvation, ATaskThatWaitsForGpusCostsItsOwnerNoSlots) {
  AddWorkers(1, {.slots = 9, .gpus = 2});
  Submit(1, Seconds(300), {.owner = "carol", .gpus = 1});
  const Played& alice = Submit(1000, Millis(500), {.owner = "alice"});
  const Played& bob = Submit(1000, Millis(500), {.owner = "bob"});
  Submit(1, Seconds(1), {.owner = "alice", .cpus = 8, .gpus = 2});
  Play(Seconds(30));
  EXPECT_NEAR(SecondsRun(alice), SecondsRun(bob), 10);
}

TEST_F(Starvation, AHigherPriorityThatWaitsForABusyGpuStarvesNoBatch) {
  AddWorkers(1, {.slots = 3, .gpus = 1, .licences = 1});
  Submit(1, Seconds(300), {.owner = "carol", .gpus = 1});
  Submit(1000, Seconds(2), {.owner = "bob"});
  Submit(1000, Millis(500), {.owner = "alice", .licences = 1});
  Submit(1, Seconds(1), {.owner = "alice", .priority = 1, .gpus = 1});
  Play(Seconds(10));
  const Played& plain = Submit(2, Seconds(1), {.owner = "alice"});
  Play(Seconds(40));
  EXPECT_EQ(plain.ended, 2U);
}

constexpr uint64_t kFirstSeedWithShares = 1'000'000;  // R241

class RandomNeeds : public PlayedCluster, public testing::WithParamInterface<uint64_t> {
 protected:
  uint32_t UpTo(uint64_t most) { return static_cast<uint32_t>(1 + random_.Uniform(most)); }
  uint32_t Sometimes(uint64_t most) { return most > 0 && UpTo(3) == 1 ? UpTo(most) : 0; }

  // Each task fits the idle worker.
  BatchTerms DrawTerms(const WorkerShape& worker) {
    BatchTerms terms{.owner = absl::StrCat("owner", UpTo(3)),
                     .priority = static_cast<int32_t>(Sometimes(1)),
                     .max_running = Sometimes(3),
                     .cpus = Sometimes(worker.slots),
                     .memory_bytes = Sometimes(worker.memory_bytes / kGiB) * kGiB,
                     .gpus = Sometimes(worker.gpus),
                     .licences = Sometimes(worker.licences)};
    if (GetParam() < kFirstSeedWithShares) return terms;
    terms.varies = true;
    if (UpTo(2) == 1) return terms;
    terms.gpus = 1;
    terms.shares = 2 * UpTo(2);
    return terms;
  }

  static std::string TextOf(const Played& batch) {
    const BatchTerms& terms = batch.terms;
    return absl::StrCat("\nbatch ", batch.id, " of ", terms.owner, ": priority ", terms.priority,
                        ", limit ", terms.max_running, ", ", terms.cpus, " CPUs, ",
                        terms.memory_bytes / kGiB, " GiB, ", terms.gpus, "/",
                        std::max(1U, terms.shares), " GPUs, ", terms.licences, " licences, ",
                        batch.cost / Millis(1), " ms, ", batch.ended, " ended");
  }

 private:
  Random random_{GetParam()};
};

TEST_P(RandomNeeds, EachBatchWithTheHighestPriorityOfItsOwnerKeepsStartingTasks) {
  const WorkerShape worker{
      .slots = UpTo(8), .memory_bytes = 8 * kGiB, .gpus = UpTo(4), .licences = UpTo(2)};
  AddWorkers(static_cast<int>(UpTo(2)), worker);
  std::vector<const Played*> batches;
  std::map<std::string, int32_t> highest;
  for (uint32_t left = 1 + UpTo(5); left > 0; --left) {
    const BatchTerms terms = DrawTerms(worker);
    batches.push_back(&Submit(kEndless, Millis(300 + UpTo(1700)), terms));
    highest[terms.owner] = std::max(highest[terms.owner], terms.priority);
    Play(Millis(UpTo(1500)));
  }
  Play(Seconds(20));
  std::map<uint32_t, uint64_t> ended;
  for (const Played* batch : batches) ended[batch->id] = batch->ended;
  Play(Seconds(100));
  std::string text =
      absl::StrCat(worker.slots, " slots, ", worker.gpus, " GPUs, ", worker.licences, " licences");
  for (const Played* batch : batches) text += TextOf(*batch);
  for (const Played* batch : batches) {
    if (batch->terms.priority < highest[batch->terms.owner]) continue;
    EXPECT_GT(batch->ended, ended[batch->id]) << "batch " << batch->id << " starves on " << text;
  }
}

// These seeds have a reservation that needs no turn, or a batch that loses each turn.
INSTANTIATE_TEST_SUITE_P(Hard, RandomNeeds,
                         testing::Values(113, 178, 194, 214, 292, 294, 400, 845, 1'000'361,
                                         1'001'517));
INSTANTIATE_TEST_SUITE_P(Seeds, RandomNeeds, testing::Range<uint64_t>(0, 60));
INSTANTIATE_TEST_SUITE_P(WithShares, RandomNeeds,
                         testing::Range(kFirstSeedWithShares, kFirstSeedWithShares + 40));

}  // namespace
}  // namespace fanmill
