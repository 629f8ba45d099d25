// The lines of the reports for the CPU time, the peak memory, the owner and the advice. R160
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <sstream>
#include <string>

#include "lib/core/sketch.h"
#include "lib/report/timing_report.h"

namespace fanmill {
namespace {

using testing::HasSubstr;
using testing::Not;

pb::BatchReport MeasuredBatch() {
  pb::BatchReport report;
  pb::BatchSummary& summary = *report.mutable_summary();
  summary.set_closed(true);
  summary.set_ok(100);
  summary.set_elapsed_us(900'000'000);
  summary.set_run_us(2'530'000'000);
  summary.set_cpu_run_us(summary.run_us());
  summary.set_cpu_us(2'460'000'000);
  Sketch peaks;
  peaks.Add(2'040'000, 99);
  peaks.Add(6'550'000);
  *summary.mutable_peak_kib() = peaks.Pack();
  summary.set_largest_peak_kib(6'550'000);
  summary.set_largest_peak_task(87);
  return report;
}

nlohmann::json JsonOf(const TimingReport& timing) { return nlohmann::json::parse(ToJson(timing)); }

TEST(Usage, HasALineForTheCpuTimeAndOneForTheMemory) {
  const TimingReport timing = MakeTimingReport(MeasuredBatch());
  EXPECT_THAT(ToText(timing),
              HasSubstr("CPU time: 41 min, 97 % of the run time\n"
                        "Peak memory: median 1.9 GiB, largest 6.2 GiB (task 88)\n"));
  EXPECT_THAT(ToText(timing), Not(HasSubstr("known for")));
  const nlohmann::json parsed = JsonOf(timing);
  EXPECT_EQ(parsed["cpu_s"], 2460);
  EXPECT_NEAR(parsed["cpu_ratio"].get<double>(), 0.972, 0.001);
  EXPECT_EQ(parsed["peak_memory"]["largest_bytes"], uint64_t{6'550'000} * 1024);
  EXPECT_EQ(parsed["peak_memory"]["largest_task"], 88);
}

TEST(Usage, IsLeftOutOrNullIfItIsUnknown) {
  const TimingReport timing = MakeTimingReport({});
  for (const char* words : {"CPU", "memory", "owner", "halt", "longest tasks"}) {
    EXPECT_THAT(ToText(timing) + ToRunText(timing), Not(HasSubstr(words)));
  }
  for (const char* key :
       {"owner", "retry_of", "halted", "cpu_s", "cpu_ratio", "peak_memory", "longest_first"}) {
    EXPECT_TRUE(JsonOf(timing).at(key).is_null()) << key;
  }
}

TEST(Usage, NotesThatSomeTasksWereNotMeasured) {
  pb::BatchReport report = MeasuredBatch();
  report.mutable_summary()->set_failed(50);
  report.mutable_summary()->set_run_us(4'000'000'000);
  const std::string text = ToText(MakeTimingReport(report));
  EXPECT_THAT(text, HasSubstr("97 % of the run time\n  (not known for all tasks)\n"));
  EXPECT_THAT(text, HasSubstr("(task 88)\n  (known for 100 of 150 tasks)\n"));
}

TEST(Usage, NamesNoTaskOfARetryByItsPosition) {  // R158
  pb::BatchReport report = MeasuredBatch();
  report.set_retry_of(12);
  const TimingReport timing = MakeTimingReport(report);
  EXPECT_THAT(ToText(timing), HasSubstr("largest 6.2 GiB\n"));
  EXPECT_THAT(ToText(timing), HasSubstr("\nretry of batch 12\n"));
  EXPECT_TRUE(JsonOf(timing)["peak_memory"].at("largest_task").is_null());
}

TEST(Usage, FitsFortyColumnsInARunWithTheAdvice) {
  TimingReport timing = MakeTimingReport(MeasuredBatch());
  timing.advice = OrderAdvice{660'000'000, "--expect-from jobs.tsv", "--joblog jobs.tsv"};
  const std::string text = ToRunText(timing);
  EXPECT_THAT(text, HasSubstr("median 1.9 GiB,\n  largest 6.2 GiB (task 88)\n"));
  EXPECT_THAT(text, HasSubstr("11 min instead of 15 min.\nRun it once with: --joblog jobs.tsv\n"));
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) EXPECT_LE(line.size(), 40u) << line;
}

TEST(Usage, AdvisesToRemoveDeclaredCostsWhichExpectFromExcludes) {
  TimingReport timing = MakeTimingReport(MeasuredBatch());
  timing.advice = OrderAdvice{660'000'000, "--expect-from 3", ""};
  EXPECT_THAT(ToText(timing), Not(HasSubstr("Remove")));
  timing.expected_us = 1'000'000;
  EXPECT_THAT(ToText(timing), HasSubstr("add: --expect-from 3\nRemove the old --expect option"));
}

TEST(Text, EscapesTheOwnerAndTheReasonOfAHalt) {  // R156
  pb::BatchReport report;
  report.set_owner("alice\x1b");
  report.mutable_halted()->set_why("3 tasks failed\n");
  const TimingReport timing = MakeTimingReport(report);
  EXPECT_THAT(ToText(timing),
              HasSubstr("owner: alice\\x1b\nstopped by --halt: 3 tasks failed\\n\n"));
  EXPECT_EQ(JsonOf(timing)["owner"], "alice\\x1b");
}

}  // namespace
}  // namespace fanmill
