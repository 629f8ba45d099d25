// Declared costs: their width, and costs that only give an order.
#include "tests/ventilator/steering_rig.h"

namespace fanmill {
namespace {

class DeclaredCosts : public testing::Test, public SteeringRig {
 protected:
  DeclaredCosts() {
    Tell();
    Ready(1, 1);
  }
  void AppendRange(uint32_t batch, uint64_t first, const List& costs) {
    Say(client, pb::CLIENT, 1, [&](pb::Envelope& e) {
      pb::AppendTasks& append = *e.mutable_append();
      append.set_batch(batch);
      append.set_first(first);
      append.set_count(costs.size());
      append.mutable_range()->set_step(1);
      append.mutable_cost_us()->Add(costs.begin(), costs.end());
    });
  }
  // Runs the batch, and returns its chunks in their order.
  std::vector<pb::TaskChunk> RunAll(uint32_t batch) {
    StartBatch(batch);
    std::vector<pb::TaskChunk> all;
    for (auto chunks = Chunks(); !chunks.empty(); chunks = Chunks()) {
      EXPECT_EQ(Tasks(chunks).size(), 1u);
      all.push_back(chunks[0]);
      AckWhole({chunks[0].chunk()});
    }
    return all;
  }
};

TEST_F(DeclaredCosts, KeepsCostsOfManyHours) {  // R140
  constexpr uint64_t kHour = 3'600'000'000;
  const uint32_t batch = Open(ExecSpec());
  AppendRange(batch, 0, {2 * kHour, 30 * kHour, kHour});
  EXPECT_EQ(Progress(batch).expected_us(), 33 * kHour);
  List costs;
  for (const pb::TaskChunk& chunk : RunAll(batch)) costs.push_back(chunk.cost_us(0));
  EXPECT_EQ(costs, (List{30 * kHour, 2 * kHour, kHour}));
}

TEST_F(DeclaredCosts, KeepsTheCostOfEachAppendOfARange) {  // R140
  const uint32_t batch = Open(ExecSpec());
  AppendRange(batch, 0, {1'000'000});
  AppendRange(batch, 1, {2'000'000});
  List costs;
  for (const pb::TaskChunk& chunk : RunAll(batch)) costs.push_back(chunk.cost_us(0));
  EXPECT_EQ(costs, (List{2'000'000, 1'000'000}));
}

TEST_F(DeclaredCosts, LetsNoShortTaskWaitBehindALongOne) {  // R24
  const uint32_t batch = Open(ExecSpec());
  List costs(100, 100'000);
  costs[7] = 5'000'000;
  AppendRange(batch, 0, costs);
  StartBatch(batch);
  const auto chunks = Chunks();
  EXPECT_EQ(Tasks(chunks), List{7});
  AckWhole({chunks.at(0).chunk()});
  EXPECT_EQ(Tasks(Chunks()), (List{0, 1}));
}

TEST_F(DeclaredCosts, TakesNoRankForATime) {  // R140
  pb::Spec spec = ExecSpec();
  spec.set_costs_only_rank(true);
  const uint32_t batch = Open(spec);
  AppendRange(batch, 0, {2, 9, 0, 5});  // As times, these would all fit into one chunk.
  EXPECT_EQ(Progress(batch).expected_us(), 0u);
  List order;
  for (const pb::TaskChunk& chunk : RunAll(batch)) {
    EXPECT_EQ(chunk.cost_us_size(), 0);
    order.push_back(chunk.tasks().first());
  }
  EXPECT_EQ(order, (List{1, 3, 0, 2}));
}

}  // namespace
}  // namespace fanmill
