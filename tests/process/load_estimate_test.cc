// From the kernel's texts and from samples to the waits of a batch. R271
#include "worker/process/load_estimate.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "worker/process/load_samples.h"

namespace fanmill {
namespace {

AttemptSample Runnable(uint32_t threads, int64_t ran_ms, int64_t queued_ms) {
  return {.runnable = threads, .times = ThreadTimes{Millis(ran_ms), Millis(queued_ms)}};
}

// The sample stands for 1,000 us of batch 1, on two CPUs without idle time.
LoadRound RoundWith(const AttemptSample& sample, uint64_t steal_us = 0, int64_t refaults = 0) {
  HostSample host;
  host.load.set_cpus(2);
  host.load.set_window_us(1'000'000);
  host.load.set_busy_us(2'000'000 - steal_us);
  host.load.set_steal_us(steal_us);
  host.refaults = refaults;
  return {Micros(1000), {{1, {sample}}}, host};
}

pb::HostLoad Estimated(const LoadRound& round) { return LoadEstimate().Add(round).at(0).load; }

TEST(LoadEstimate, ChargesOnlyTheTimeInWhichAnAttemptWantsACpu) {  // R271
  EXPECT_EQ(Estimated(RoundWith(Runnable(1, 10, 0))).cpu_wait_us(), 0u);
  EXPECT_EQ(Estimated(RoundWith(Runnable(1, 10, 30))).cpu_wait_us(), 750u);
  EXPECT_EQ(Estimated(RoundWith(Runnable(1, 10, 0), 500'000)).cpu_wait_us(), 250u);
  const pb::HostLoad asleep = Estimated(RoundWith(Runnable(0, 10, 30), 500'000, 9999));
  EXPECT_TRUE(asleep.has_cpu_wait_us());
  EXPECT_EQ(asleep.cpu_wait_us() + asleep.disk_wait_us() + asleep.swap_wait_us(), 0u);
  EXPECT_FALSE(Estimated(RoundWith({.runnable = 1})).has_cpu_wait_us());
}

TEST(LoadEstimate, DoesNotChargeThreadsForWaitingForEachOther) {
  EXPECT_EQ(Estimated(RoundWith(Runnable(8, 20, 60))).cpu_wait_us(), 0u);
  EXPECT_EQ(Estimated(RoundWith(Runnable(8, 10, 70))).cpu_wait_us(), 500u);
  EXPECT_EQ(Estimated(RoundWith(Runnable(2, 10, 10))).cpu_wait_us(), 500u);
}

TEST(LoadEstimate, ChargesAShortfallOfCpuTimeAsFarAsAQuotaExplainsIt) {
  for (const auto& [throttled_us, wait_us] : {std::pair{0u, 0u}, {100u, 200u}, {9000u, 600u}}) {
    HostSample host;
    host.load.set_window_us(1000);
    host.load.set_own_us(400);
    host.load.set_throttled_us(throttled_us);
    EXPECT_EQ(Estimated({Micros(1000), {{1, {Runnable(1, 10, 0)}}}, host}).cpu_wait_us(), wait_us);
  }
}

TEST(LoadEstimate, BlamesMemoryOnlyForPageFaultsWhileEvictedPagesReturn) {
  const AttemptSample faulting{.is_blocked = true, .has_faulted = true};
  EXPECT_EQ(Estimated(RoundWith(faulting, 0, 999)).swap_wait_us(), 1000u);
  EXPECT_EQ(Estimated(RoundWith(faulting, 0, 999)).disk_wait_us(), 0u);
  EXPECT_EQ(Estimated(RoundWith(faulting, 0, 3)).disk_wait_us(), 1000u);
  EXPECT_EQ(Estimated(RoundWith({.is_blocked = true}, 0, 999)).disk_wait_us(), 1000u);
  EXPECT_EQ(Estimated(RoundWith({.runnable = 1, .is_blocked = true})).disk_wait_us(), 0u);
}

TEST(LoadEstimate, KeepsTheShareDuringALongWaitAndFollowsAChange) {
  LoadEstimate estimate;
  const auto after_rounds = [&estimate](const AttemptSample& sample) {
    for (int i = 0; i < 50; ++i) estimate.Add(RoundWith(sample));
    return estimate.Add(RoundWith(sample)).at(0).load.cpu_wait_us();
  };
  EXPECT_EQ(after_rounds(Runnable(1, 1, 99)), 990u);
  EXPECT_EQ(after_rounds(Runnable(1, 0, 0)), 990u);
  EXPECT_EQ(after_rounds(Runnable(1, 100, 0)), 0u);
}

TEST(LoadEstimate, KeepsBatchesApartAndForgetsThem) {
  LoadEstimate estimate;
  LoadRound round = RoundWith(Runnable(1, 10, 10));
  round.batches[2] = {Runnable(1, 10, 0)};
  round.batches[3] = {};
  const std::vector<LoadMeasured> measured = estimate.Add(round);
  ASSERT_EQ(measured.size(), 3u);
  EXPECT_EQ(measured[0].load.cpu_wait_us(), 500u);
  EXPECT_EQ(measured[1].load.cpu_wait_us(), 0u);
  EXPECT_EQ(measured[2].load.busy_us(), 2'000'000u);
  EXPECT_EQ(estimate.Add(RoundWith({})).size(), 1u);
  EXPECT_FALSE(estimate.Knows(2));
}

TEST(LoadCounters, ParsesTheFilesOfAThread) {
  const ThreadTimes times = ParseSchedstat("5000999 7000000 2\n").value_or(ThreadTimes());
  EXPECT_EQ(times.ran, Millis(5));
  EXPECT_EQ(times.queued, Millis(7));
  EXPECT_FALSE(ParseSchedstat("0 0 0\n").has_value());
  EXPECT_FALSE(ParseSchedstat("").has_value());
  EXPECT_EQ(ParseProcessStat("7 (a) R) D 1 7 7 0 -1 0 90 91 3 92").major_faults, 3u);
}

TEST(HostSampler, ReportsTheGrowthForTheMaskAndForTheTightestQuota) {
  const std::string root = testing::TempDir() + "host_sampler" + std::to_string(getpid());
  std::filesystem::create_directories(root + "/v1");
  const auto put = [&root](const char* name, const char* text) {
    std::ofstream(root + name) << text;
  };
  put("/stat", "cpu  9 9\ncpu0 1 1 1 1 1 1 1 1 1 1\ncpu1 1 1\n");
  put("/cpu.stat", "throttled_usec 100\n");
  put("/v1/cpu.stat", "throttled_time 0\n");
  HostSampler sampler({root, root + "/v1", root + "/missing"}, root);
  EXPECT_EQ(sampler.Sample(Instant(Seconds(1)), Micros(5), {0}).load.window_us(), 0u);
  put("/stat", "cpu  99 99\ncpu0 2 3 4 90 90 5 6 8 90 90\ncpu1 90 90\nintr 5\n");
  put("/vmstat", "workingset_refault_anon 4\nworkingset_refault_file 3\npswpin 4\npswpout 9\n");
  put("/cpu.stat", "nr_throttled 1\nthrottled_usec 130\n");
  put("/v1/cpu.stat", "throttled_time 20000\n");
  const HostSample sample = sampler.Sample(Instant(Seconds(2)), Micros(9), {0});
  EXPECT_EQ(sample.load.cpus(), 1u);
  EXPECT_EQ(sample.load.window_us(), 1'000'000u);
  EXPECT_EQ(sample.load.busy_us(), 150'000u);
  EXPECT_EQ(sample.load.steal_us(), 70'000u);
  EXPECT_EQ(sample.load.own_us(), 4u);
  EXPECT_EQ(sample.load.throttled_us(), 30u);
  EXPECT_EQ(sample.refaults, 7);
  put("/v1/cpu.stat", "throttled_time 70000\n");
  const pb::HostLoad later = sampler.Sample(Instant(Seconds(3)), Micros(8), {0}).load;
  EXPECT_EQ(later.throttled_us(), 50u);
  EXPECT_EQ(later.own_us(), 0u);
  EXPECT_EQ(sampler.Sample(Instant(Seconds(4)), Micros(9), {1}).load.window_us(), 0u);
  std::filesystem::remove_all(root);
}

}  // namespace
}  // namespace fanmill
