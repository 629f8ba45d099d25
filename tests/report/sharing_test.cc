// The report of a batch with needs, and of a batch that shares its slots. R171
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <nlohmann/json.hpp>
#include <numeric>

#include "lib/core/sketch.h"
#include "lib/report/needs_use.h"
#include "lib/report/timing_report.h"

namespace fanmill {
namespace {

using testing::HasSubstr;

// One worker has 10 slots for 10 s. Ten tasks of 1 s have 4 CPUs and 16 GiB each.
pb::BatchReport WideBatch() {
  pb::BatchReport report;
  report.set_complete(true);
  report.set_expected_us(10'000'000);
  report.set_max_running(2);
  report.mutable_order()->set_after_each(12);
  report.mutable_needs()->set_cpus(4);
  report.mutable_needs()->set_memory_bytes(uint64_t{16} << 30);
  pb::BatchSummary& summary = *report.mutable_summary();
  summary.set_closed(true);
  summary.set_ok(10);
  summary.set_elapsed_us(10'000'000);
  summary.set_longest_us(1'000'000);
  summary.set_run_us(10'000'000);
  summary.add_workers()->set_run_us(10'000'000);
  summary.set_cpu_run_us(10'000'000);
  summary.set_cpu_us(12'400'000);
  Sketch peaks;
  peaks.Add(6'550'000, 10);
  *summary.mutable_peak_kib() = peaks.Pack();
  summary.set_largest_peak_kib(6'550'000);
  pb::SlotAccount& account = *report.add_workers()->mutable_account();
  account.set_slots(10);
  account.set_window_us(10'000'000);
  account.set_run_us(40'000'000);
  account.set_other_us(10'000'000);
  account.add_others()->set_owner("alice\n");
  account.mutable_others(0)->set_us(8'000'000);
  account.set_waiting_us(50'000'000);
  account.set_unfit_us(20'000'000);
  account.set_scarce("gpu");
  account.set_limited_us(9'000'000);
  account.set_reserved_us(8'000'000);
  account.set_blocked_us(7'000'000);
  account.set_paused_us(5'000'000);
  return report;
}

nlohmann::json Parsed(const pb::BatchReport& report) {
  return nlohmann::json::parse(ToJson(MakeTimingReport(report)));
}

TEST(Sharing, AddsUpWithWideTasksAndKeepsItsRatiosTrue) {
  const TimingReport timing = MakeTimingReport(WideBatch());
  EXPECT_EQ(timing.capacity_us, 100'000'000u);
  EXPECT_EQ(timing.run_us, 40'000'000u);
  EXPECT_EQ(std::accumulate(timing.lost_us.begin(), timing.lost_us.end(), uint64_t{0}),
            60'000'000u);
  EXPECT_EQ(timing.efficiency, 0.4);
  EXPECT_EQ(timing.speedup, 1);
  EXPECT_EQ(timing.cost_ratio, 1);
  EXPECT_EQ(timing.lower_bound_us, 5'000'000u) << "only two tasks fit into ten slots";
}

TEST(Sharing, CountsOnlyThePlacesOfWorkersForTheBestTime) {  // R95
  pb::BatchReport report = WideBatch();
  report.mutable_workers(0)->set_places(1);
  pb::WorkerReport& unfit = *report.add_workers();
  unfit.set_number(2);
  unfit.set_places(0);
  unfit.mutable_account()->set_slots(8);
  unfit.mutable_account()->set_waiting_us(80'000'000);
  EXPECT_EQ(MakeTimingReport(report).lower_bound_us, 10'000'000u);
}

TEST(Sharing, NamesEachCauseAndItsCure) {
  const nlohmann::json parsed = Parsed(WideBatch());
  for (const auto& [cause, seconds] :
       {std::pair{"unfit", 20}, {"limited", 9}, {"reserved", 8}, {"blocked", 7}, {"waiting", 1}}) {
    EXPECT_EQ(parsed["lost"][cause], seconds) << cause;
  }
  EXPECT_EQ(parsed["scarce"][0]["resource"], "gpu");
  EXPECT_EQ(parsed["other_owners"][0]["lost_s"], 8);
  const std::string text = ToText(MakeTimingReport(WideBatch()));
  for (const char* hint : {"gpu was scarce", "raise --max-running above 2", "use fewer --cpus",
                           "those of batch 12", "held by alice\\"}) {
    EXPECT_THAT(text, HasSubstr(hint));
  }
}

TEST(Sharing, KeepsThePauseOfAHaltedBatchUnlessTheWorkerIsOlder) {  // R156
  pb::BatchReport report = WideBatch();
  report.mutable_halted()->set_why("3 tasks failed");
  EXPECT_EQ(Parsed(report)["lost"]["tail"], 5);
  report.mutable_workers(0)->mutable_account()->set_halt_is_tail(true);
  EXPECT_EQ(Parsed(report)["lost"]["paused"], 5);
}

TEST(Sharing, ProposesSmallerNeeds) {
  pb::BatchReport report = WideBatch();
  EXPECT_THAT(ToText(MakeTimingReport(report)),
              HasSubstr("The tasks used 31 % of 4 CPUs and at most 6.2 GiB of 16 GiB;\n"
                        "  try --cpus 2 --memory 8G\n"));
  report.mutable_needs()->set_memory_max_bytes(uint64_t{32} << 30);
  EXPECT_EQ(Parsed(report)["smaller_needs"], "--cpus 2 --memory 8G,32G");
  report.set_memory_retries(3);
  EXPECT_EQ(Parsed(report)["smaller_needs"], "--cpus 2");
  EXPECT_THAT(ToRunText(MakeTimingReport(report)), HasSubstr("3 attempts ran with more memory\n"));
  report.mutable_summary()->set_failed(1);
  EXPECT_EQ(NeedsUseOf(MakeTimingReport(report)).options, "");
}

}  // namespace
}  // namespace fanmill
