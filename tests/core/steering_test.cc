// The numbers of tasks, the rule of --halt, and the checks of the messages that operate a batch.
#include <gtest/gtest.h>

#include <string>

#include "lib/core/halt.h"
#include "lib/core/limits.h"
#include "lib/core/random.h"
#include "lib/core/task_numbers.h"
#include "tests/core/sample_messages.h"

namespace fanmill {
namespace {

RangeSet DrawSet(Random& random, uint64_t first, uint64_t end) {
  RangeSet set;
  for (uint64_t number = first; number < end; ++number) {
    if (random.Uniform(3) != 0) set.Add(number);
  }
  return set;
}

TEST(TaskNumbers, AgreeWithAListOfTheNumbers) {  // R158
  Random random(1);
  for (int round = 0; round < 200; ++round) {
    const RangeSet listed = DrawSet(random, 1, round % 10 == 0 ? 1 : 40);
    const TaskNumbers numbers(listed.Pack());
    const RangeSet chosen = DrawSet(random, 1, 50);
    RangeSet positions;
    RangeSet found;
    uint64_t position = 0;
    for (uint64_t number = 1; number < 50; ++number) {
      if (!listed.empty() && !listed.Contains(number)) continue;
      ASSERT_EQ(numbers.NumberOf(position), number);
      if (chosen.Contains(number)) {
        positions.Add(position);
        found.Add(number);
      }
      ++position;
    }
    ASSERT_EQ(numbers.PositionsOf(chosen), positions);
    ASSERT_EQ(numbers.NumbersOf(positions), found);
  }
}

TEST(CheckHalt, CountsFailuresOrSuccessesOrTheirShare) {  // R156
  v1::Halt halt;
  EXPECT_FALSE(CheckHalt(halt, 5, 5).has_value());
  halt.set_count(2);
  EXPECT_FALSE(CheckHalt(halt, 5, 1).has_value());
  EXPECT_EQ(CheckHalt(halt, 0, 2).value_or(v1::Halted()).why(), "2 tasks failed");
  halt.set_on_ok(true);
  halt.set_percent(50);
  EXPECT_FALSE(CheckHalt(halt, 2, 0).has_value());
  EXPECT_FALSE(CheckHalt(halt, 3, 4).has_value());
  EXPECT_EQ(CheckHalt(halt, 3, 3).value_or(v1::Halted()).why(), "3 of 6 finished tasks succeeded");
}

TEST(SteeringDecoding, RefusesEstimatesThatDoNotMatchTheirTasks) {  // R1, R221
  const auto takes = [](uint64_t first, int tasks, int ranks, int costs) {
    return Takes(v1::Envelope::kEstimates, [=](v1::Envelope& e) {
      e.mutable_estimates()->mutable_tasks()->add_step(first);
      e.mutable_estimates()->mutable_tasks()->add_step(tasks);
      e.mutable_estimates()->mutable_rank_us()->Resize(ranks, 1);
      e.mutable_estimates()->mutable_cost_us()->Resize(costs, 1);
    });
  };
  EXPECT_TRUE(takes(5, 2, 2, 2));
  EXPECT_FALSE(takes(5, 3, 2, 2));
  EXPECT_FALSE(takes(5, 2, 2, 1));
  EXPECT_FALSE(takes(kTasksPerBatchMax, 2, 2, 2));
  EXPECT_FALSE(takes(5, kEstimatesMax + 1, kEstimatesMax + 1, kEstimatesMax + 1));
}

TEST(SteeringDecoding, RefusesBrokenRangesAndLargeOutputs) {  // R1
  using E = v1::Envelope;
  EXPECT_FALSE(Takes(E::kSteer, [](E& e) { e.mutable_steer()->mutable_tasks()->add_step(1); }));
  EXPECT_FALSE(Takes(E::kSteer, [](E& e) {
    e.mutable_steer()->set_action(
        static_cast<v1::SteerBatch::Action>(v1::SteerBatch::Action_ARRAYSIZE));
  }));
  EXPECT_FALSE(
      Takes(E::kReadRequest, [](E& e) { e.mutable_read_request()->mutable_tasks()->add_step(1); }));
  EXPECT_FALSE(Takes(E::kActivityRequest,
                     [](E& e) { e.mutable_activity_request()->mutable_tasks()->add_step(1); }));
  EXPECT_FALSE(Takes(E::kLeaseReply, [](E& e) {
    e.mutable_lease_reply()->add_cancelled()->mutable_indexes()->add_step(1);
  }));
  for (const size_t size : {kLiveOutputBytesMax, kLiveOutputBytesMax + 1}) {
    EXPECT_EQ(Takes(E::kPeeked,
                    [size](E& e) { e.mutable_peeked()->set_stderr_bytes(std::string(size, 'x')); }),
              size == kLiveOutputBytesMax);
  }
  for (const uint64_t first : {0, 1}) {
    RangeSet numbers;
    numbers.Add(first);
    const auto number = [&numbers](E& e) {
      *e.mutable_open_batch()->mutable_spec()->mutable_numbers() = numbers.Pack();
    };
    EXPECT_EQ(Takes(E::kOpenBatch, number), first == 1);
  }
}

}  // namespace
}  // namespace fanmill
