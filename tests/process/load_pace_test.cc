// The gaps between the rounds of the sampler of the load. R271
#include "worker/process/load_pace.h"

#include <gtest/gtest.h>

namespace fanmill {
namespace {

LoadPace PaceOfRoundsThatCost(Duration cost) {
  LoadPace pace;
  for (int round = 0; round < 100; ++round) pace.NoteRound(cost);
  return pace;
}

TEST(LoadPace, TheGapGrowsWithTheAgeOfTheBatchUpToALimit) {
  const LoadPace pace = PaceOfRoundsThatCost(Micros(50));
  EXPECT_EQ(pace.Gap(Duration{0}, 100), Millis(25));
  EXPECT_EQ(pace.Gap(Seconds(10), 100), Millis(100));
  EXPECT_EQ(pace.Gap(Seconds(1000), 100), Millis(250));
}

TEST(LoadPace, CostlyRoundsTakeHalfAPercentOfACpu) {
  const Duration gap = PaceOfRoundsThatCost(Millis(10)).Gap(Duration{0}, 0);
  EXPECT_GT(gap, Millis(1990));
  EXPECT_LE(gap, Seconds(2));
}

TEST(LoadPace, AllWorkersOfACrowdedHostTogetherLeaveMostOfItsCpusFree) {
  constexpr int64_t kThreadsOfAWorker = 5;
  constexpr Duration kCost = Micros(400);
  for (const int64_t workers_per_cpu : {1, 50, 500, 2000}) {
    const int64_t threads = workers_per_cpu * kThreadsOfAWorker;
    const Duration gap = PaceOfRoundsThatCost(kCost).Gap(Duration{0}, threads);
    EXPECT_LT(4 * workers_per_cpu * kCost, gap) << workers_per_cpu;
  }
}

TEST(LoadPace, ACrowdedHostDelaysTheFirstRoundToo) {
  EXPECT_EQ(LoadPace().Gap(Duration{0}, 4000), Millis(500));
}

}  // namespace
}  // namespace fanmill
