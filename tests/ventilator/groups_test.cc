// The batches of a group: the order of their ranks, tasks in advance, and durability. R208
#include <deque>
#include <utility>

#include "tests/ventilator/played_cluster.h"

namespace fanmill {
namespace {

class Groups : public testing::Test, public Rig {
 protected:
  using Ranks = std::vector<uint64_t>;

  Groups() { Tell(); }

  // Returns a started batch that is not sealed.
  uint32_t Stage(const Ranks& ranks, BatchTerms terms = {}, uint64_t group = 7) {
    terms.group = group;
    pb::Spec spec = SpecWith(terms);
    spec.set_costs_only_rank(true);
    spec.set_retries(1);
    const uint32_t batch = Open(spec);
    StartBatch(batch);
    Add(batch, ranks);
    return batch;
  }

  void Add(uint32_t batch, const Ranks& ranks) {
    Ranks& all = ranks_[batch];
    Say(client, pb::CLIENT, 1, [&](pb::Envelope& e) {
      e.mutable_append()->set_batch(batch);
      e.mutable_append()->set_first(all.size());
      e.mutable_append()->set_count(ranks.size());
      e.mutable_append()->mutable_cost_us()->Add(ranks.begin(), ranks.end());
    });
    all.insert(all.end(), ranks.begin(), ranks.end());
  }

  // The estimates are for the tasks from 0 on. Held and End still return the declared ranks.
  void Estimate(uint32_t batch, const Ranks& ranks, std::vector<Duration> costs = {}) {
    costs.resize(ranks.size());
    Say(client, pb::CLIENT, 1, [&](pb::Envelope& e) {
      pb::Estimates& estimates = *e.mutable_estimates();
      estimates.set_batch(batch);
      estimates.mutable_tasks()->add_step(0);
      estimates.mutable_tasks()->add_step(ranks.size());
      estimates.mutable_rank_us()->Add(ranks.begin(), ranks.end());
      for (const Duration cost : costs) estimates.add_cost_us(cost.count());
    });
    EXPECT_EQ(Sent(pb::Envelope::kEstimated).size(), 1u);
  }

  // Returns the ranks of the tasks that the worker holds, in the order of their arrival.
  Ranks Held() {
    Pass(Millis(5));
    for (pb::TaskChunk& chunk : Chunks()) held_.push_back(std::move(chunk));
    Ranks ranks;
    for (const pb::TaskChunk& chunk : held_) {
      for (const uint64_t task : Unpack(chunk.tasks()))
        ranks.push_back(ranks_[chunk.batch()][task]);
    }
    return ranks;
  }

  // Ends up to so many chunks, the oldest first. Returns the first rank of each.
  Ranks End(size_t chunks, uint64_t run_us = 1000) {
    Ranks ended;
    for (Ranks held = Held(); !held.empty() && ended.size() < chunks; held = Held()) {
      ended.push_back(held.front());
      Finish(1, held_.front(), run_us);
      AckWhole({held_.front().chunk()});
      held_.pop_front();
    }
    return ended;
  }

 private:
  std::map<uint32_t, Ranks> ranks_;
  std::deque<pb::TaskChunk> held_;
};

TEST_F(Groups, TheHighestRankOfAllStagesGoesFirst) {  // R208
  constexpr uint64_t kDays = uint64_t{1} << 40;
  const uint32_t batch = Stage({2, 9, 8});
  Stage({1, kDays, 7});
  Stage({5, 5});
  Ready(1, 1);
  EXPECT_EQ(End(9), (Ranks{kDays, 9, 8, 7, 5, 5, 2, 1}));
  EXPECT_EQ(Progress(batch).group(), 7u);
}

TEST_F(Groups, TasksThatAreAppendedOneByOneOvertakeLowerRanks) {  // R208
  Ready(1, 1);
  const uint32_t batch = Stage({3});
  for (const uint64_t rank : {3, 3, 8, 1}) Add(batch, {rank});
  EXPECT_EQ(End(1), Ranks{3});
  Add(batch, {9});
  Add(batch, {2, 6});
  EXPECT_EQ(End(9), (Ranks{8, 9, 6, 3, 3, 2, 1}));
}

TEST_F(Groups, EstimatesReorderTheWaitingTasks) {  // R221
  const uint32_t first = Stage({9, 8, 7});
  const uint32_t second = Stage({2, 2, 2});
  Ready(1, 1);
  EXPECT_EQ(Held(), Ranks{9});
  Estimate(first, {90, 20, 40});
  Estimate(second, {10, 50, 30});
  EXPECT_EQ(End(9), (Ranks{9, 2, 7, 2, 8, 2}));
}

TEST_F(Groups, EstimatesReplaceTheLastOnesAndMayPrecedeTheirTasks) {  // R221
  const uint32_t batch = Stage({3});
  Estimate(batch, {3, 1, 99});
  Estimate(batch, {3, 9});
  Add(batch, {1, 2});
  Ready(1, 1);
  EXPECT_EQ(End(9), (Ranks{1, 3, 2}));
}

TEST_F(Groups, EstimatesChangeNoOtherKindOfBatch) {  // R221
  const uint32_t batch = Open();
  Append(batch, 0, 1);
  for (const uint32_t each : {0u, batch, batch + 1}) Estimate(each, {1}, {Seconds(1)});
  EXPECT_EQ(Progress(batch).estimate_us(), 0u);
}

TEST_F(Groups, TheProgressHasTheMeanEstimateOfTheOpenTasks) {  // R221
  const uint32_t batch = Stage({3, 2, 1});
  Estimate(batch, {3, 2, 1, 1}, {Seconds(300), Seconds(100), Seconds(0), Seconds(1)});
  EXPECT_EQ(Progress(batch).estimate_us(), 200'000'000u);
  Estimate(batch, {3, 2, 1}, {Seconds(9000), Seconds(4), Seconds(2)});
  EXPECT_EQ(Progress(batch).estimate_us(), 22'000'000u);
  Ready(1, 1);
  End(1);
  EXPECT_EQ(Progress(batch).estimate_us(), 3'000'000u);
}

TEST_F(Groups, AnEstimateOnlyLowersTheTimeThatATaskWants) {  // R168, R221
  const uint32_t batch = Stage({3, 2, 1});
  Estimate(batch, {3, 2, 1}, std::vector(3, Seconds(9000)));
  JoinWorker(*this, 1, {.slots = 1, .time_left = Seconds(600)});
  EXPECT_EQ(End(9, 900'000'000), Ranks{3});
  EXPECT_EQ(Progress(batch).time_wanted_us(), 900'000'000u);
  Estimate(batch, {3, 2, 1}, {Seconds(900), Seconds(700), Seconds(5)});
  EXPECT_EQ(Progress(batch).time_wanted_us(), 700'000'000u);
  Estimate(batch, {3, 2, 1}, {Seconds(900), Seconds(9), Seconds(5)});
  EXPECT_EQ(End(9), (Ranks{2, 1}));
}

TEST_F(Groups, OtherGroupsOwnersAndNeedsKeepTheirTurns) {  // R208
  Stage(Ranks(9, 100));
  Stage({1}, {}, 8);
  Stage({2}, {}, 0);
  Stage({3}, {.owner = "bob"});
  Stage({4}, {.memory_bytes = 1});
  Stage({5}, {.priority = 1});
  Stage({6});
  JoinWorker(*this, 1, {.slots = 7, .memory_bytes = kGiB});
  Ranks held = Held();
  std::ranges::sort(held);
  EXPECT_EQ(held, (Ranks{1, 2, 3, 4, 5, 100, 100}));
}

TEST_F(Groups, AStageAtItsLimitLeavesTheSlotsToLowerRanks) {  // R208
  Stage({9, 8}, {.max_running = 1});
  Stage({1, 2});
  Ready(1, 2);
  EXPECT_EQ(Held(), (Ranks{9, 2}));
}

TEST_F(Groups, ARetryOfALowRankDoesNotHoldItsStageBack) {  // R208
  Ready(1, 1);
  const uint32_t batch = Stage({1});
  Pass(Millis(5));
  const pb::TaskChunk first = Chunks().at(0);
  Add(batch, {9});
  Stage({5});
  FailWhole(first);
  EXPECT_EQ(End(3), (Ranks{1, 9, 5}));
}

TEST_F(Groups, ManyShortTasksGoInAdvanceUntilALongOneEnds) {  // R208
  Stage(Ranks(10'000, 1'000'000));
  Ready(1, 2);
  End(31);
  EXPECT_EQ(Held().size(), 2u);
  End(4);
  EXPECT_GT(Held().size(), 50u);
  End(8, 30'000);
  EXPECT_EQ(Held().size(), 2u);
}

TEST_F(Groups, FewShortTasksWaitForFreeSlots) {  // R208
  Stage(Ranks(60, 1000));
  Ready(1, 2);
  End(40);
  EXPECT_EQ(Held().size(), 2u);
}

TEST_F(Groups, HighRanksAmongManyShortTasksWaitForFreeSlots) {  // R208
  const uint32_t batch = Stage(Ranks(10'000, 1000));
  Ready(1, 1);
  End(40);
  Add(batch, {8'000'000, 9'000'000});
  for (int chunks = 0; chunks < 4 && Held().at(0) == 1000; ++chunks) End(1);
  EXPECT_EQ(Held(), Ranks{9'000'000});
}

TEST_F(Groups, ATaskWaitsUntilItIsDurable) {  // R208
  Ready(1, 2);
  const uint32_t batch = Stage({1});
  durable_at_once = false;
  Add(batch, {2});
  EXPECT_EQ(Held(), Ranks{1});
  MakeDurable();
  EXPECT_EQ(Chunks().size(), 1u);
}

using PlayedGroups = PlayedCluster;

TEST_F(PlayedGroups, ALowRankDoesNotBecomeOverdue) {  // R208
  AddWorkers(1, {.slots = 2});
  Submit(60, Seconds(1), {.expected = Seconds(9), .group = 7});
  const Played& low = Submit(1, Seconds(1), {.expected = Seconds(1), .group = 7});
  Play(Seconds(40));
  EXPECT_GE(low.starts.at(0), Seconds(30));
  EXPECT_EQ(rig().Counted("batch_overdue"), 0u);
}

TEST_F(PlayedGroups, AGroupSharesTheSlotsWithShortTasksOfAnotherOwner) {  // R208
  AddWorkers(1, {.slots = 4});
  const Played& other = Submit(kEndless, Millis(10), {.owner = "bob"});
  const Played& high = Submit(100, Seconds(1), {.expected = Seconds(9), .group = 7});
  Submit(100, Seconds(1), {.expected = Seconds(1), .group = 7});
  Play(Seconds(20));
  EXPECT_NEAR(SecondsRun(high), 40, 6);
  EXPECT_NEAR(SecondsRun(other), 40, 6);
}

}  // namespace
}  // namespace fanmill
