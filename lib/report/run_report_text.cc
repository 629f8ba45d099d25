// The report for the user of fanmill run, who knows of tasks and slots, and of no cluster.
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "lib/core/count_text.h"
#include "lib/core/needs.h"
#include "lib/core/printable.h"
#include "lib/report/cause_words.h"
#include "lib/report/figures.h"
#include "lib/report/timing_report.h"

namespace fanmill {
namespace {

std::string InOwnWords(const TimingReport& report, Cause cause) {
  const std::string scarce = ScarcestOf(report);
  if (cause != Cause::kUnfit || scarce.empty()) return WordsOf(cause).in_run;
  return scarce == kScarceCpus ? "too few CPUs for a task" : "waiting for " + scarce;
}

std::string RowOf(uint64_t us, uint64_t whole, const std::string& what) {
  return absl::StrFormat("%6.1f%% %8s  %s\n", Percent(us, whole), Short(us), what);
}

std::string SlotRows(const TimingReport& report) {
  if (report.capacity_us == 0 || !report.ended) return "";
  std::string text = "\nHow the slots spent their time:\n";
  absl::StrAppend(&text, RowOf(report.run_us, report.capacity_us, "running tasks"));
  for (size_t i = 0; i < kCauses; ++i) {
    if (Percent(report.lost_us[i], report.capacity_us) < 0.05) continue;  // 0.0%
    absl::StrAppend(&text, RowOf(report.lost_us[i], report.capacity_us,
                                 InOwnWords(report, static_cast<Cause>(i))));
  }
  return text;
}

std::string SlotTimes(const TimingReport& report) {
  if (report.run_us == 0 || !report.lower_bound_us.has_value()) return "";
  const char* const serial = report.cpus == 1 ? "on a single slot" : "one by one";
  std::string text =
      absl::StrFormat("\nIdeal time on these slots: %s\nTime %s: %s\n",
                      Short(*report.lower_bound_us), serial, Short(report.task_run_us));
  if (report.expected_us.has_value()) {
    absl::StrAppend(&text, "Expected ", serial, ": ", Short(*report.expected_us), "\n");
  }
  return text;
}

std::string TaskRows(const TimingReport& report) {
  if (report.task_us.empty()) return "";
  std::string text = "\nHow long the tasks took:\n";
  for (const auto& [name, us] : report.task_us) {
    const std::string share(name);
    absl::StrAppend(
        &text, absl::StrFormat("%10s  ", Short(us)),
        share == "max" ? "the longest" : absl::StrCat(share.substr(1), "% took at most this"),
        "\n");
  }
  return text;
}

std::string TaskCounts(const TimingReport& report) {
  std::string text = absl::StrCat(CountText(report.tasks, "task"), ", ", report.ok, " ok, ",
                                  report.failed, " failed\n");
  if (report.cancelled > 0) {
    absl::StrAppend(&text, CountText(report.cancelled, "task"), " stopped or not started\n");
  }
  if (!report.halted.empty())
    absl::StrAppend(&text, "Halted: ", Printable(report.halted, 60), "\n");
  return text;
}

}  // namespace

std::string ToRunText(const TimingReport& report) {
  const std::string usage = UsageLines(report, true);
  return absl::StrCat(report.expected_us.has_value() ? ExpectedLine(report) : "",
                      ElapsedLine(report), TaskCounts(report), FindingsText(report.findings, 40),
                      SlotRows(report), SlotTimes(report), TaskRows(report),
                      usage.empty() ? "" : "\n", usage, AdviceLines(report));
}

}  // namespace fanmill
