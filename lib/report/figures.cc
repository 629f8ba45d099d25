#include "lib/report/figures.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "lib/core/count_text.h"
#include "lib/core/duration_text.h"
#include "lib/core/limits.h"
#include "lib/core/needs.h"
#include "lib/core/printable.h"
#include "lib/core/size_text.h"
#include "lib/report/needs_use.h"

namespace fanmill {
namespace {

// Whole milliseconds, as the Guide prints them; below ten, tenths.
std::string Milliseconds(uint64_t us) {
  const double ms = static_cast<double>(us) / 1e3;
  return us >= 10'000 ? absl::StrFormat("%.0f msec", ms) : absl::StrFormat("%.1f msec", ms);
}

// Like Short, but in minutes or hours from ten minutes on.
std::string LongTime(uint64_t us) {
  if (us < 600'000'000) return Short(us);
  return AboutText(Micros(static_cast<int64_t>(std::min(us, uint64_t{1} << 62))));
}

std::string CpuLines(const CpuTime& cpu) {
  const double percent = Percent(cpu.us, cpu.run_us);
  return absl::StrFormat("CPU time: %s, %.*f %% of the run time\n%s", LongTime(cpu.us),
                         percent < 9.95 ? 1 : 0, percent,
                         cpu.is_partial ? "  (not known for all tasks)\n" : "");
}

std::string MemoryLines(const PeakMemory& memory, uint64_t ended, bool narrow) {
  std::string text =
      absl::StrCat("Peak memory: median ", SizeText(memory.median_bytes), narrow ? ",\n  " : ", ",
                   "largest ", SizeText(memory.largest_bytes));
  if (memory.largest_number.has_value())
    absl::StrAppend(&text, " (task ", *memory.largest_number, ")");
  if (memory.tasks < ended) {
    absl::StrAppend(&text, "\n  (known for ", memory.tasks, " of ", CountText(ended, "task"), ")");
  }
  return text + "\n";
}

std::string NeedsLines(const TimingReport& report, bool narrow) {
  const NeedsUse use = NeedsUseOf(report);
  std::string text = use.cpus;
  if (!use.cpus.empty() && !use.memory.empty()) text += narrow ? "\n  and " : " and ";
  if (!use.memory.empty()) text += use.memory;
  if (!text.empty()) {
    text = absl::StrCat(narrow && use.cpus.empty() ? "The tasks used\n  " : "The tasks used ", text,
                        use.options.empty() ? "" : ";\n  try ", use.options, "\n");
  }
  if (report.memory_retries == 0) return text;
  return text + CountText(report.memory_retries, "attempt") + " ran with more memory\n";
}

std::string OwnersHint(const TimingReport& report) {
  constexpr size_t kHintBytesMax = 72;
  const uint64_t all_us = report.lost_us[static_cast<size_t>(Cause::kOtherBatch)];
  std::string text;
  for (const NamedTime& owner : report.other_owners) {
    const std::string part =
        absl::StrFormat("%s%s %.0f %%", text.empty() ? "held by " : ", ",
                        owner.name.empty() ? "an unknown owner" : Printable(owner.name, 32),
                        Percent(owner.us, all_us));
    if (text.size() + part.size() > kHintBytesMax) break;
    text += part;
  }
  return text;
}

std::string ScarceHint(const std::string& scarce) {
  if (scarce.empty()) return "";
  if (scarce == kScarceCpus) return "CPUs were scarce; let --cpus divide the slots of each worker";
  if (scarce == kScarceMemory) return "memory was scarce; lower --memory, or add workers with more";
  if (scarce == kScarceTime) return "the workers had too little time left; start longer jobs";
  if (scarce == kScarceTags) return "--on or --not-on excluded some workers";
  return scarce + " was scarce; offer more of it";
}

}  // namespace

double Percent(uint64_t part, uint64_t whole) {
  return whole == 0 ? 0 : 100.0 * static_cast<double>(part) / static_cast<double>(whole);
}

std::string Short(uint64_t us) {
  const auto value = static_cast<double>(us);
  if (us < 1000) return absl::StrFormat("%d us", us);
  if (us < 10'000) return absl::StrFormat("%.2f ms", value / 1e3);
  if (us < 1'000'000) return absl::StrFormat("%.1f ms", value / 1e3);
  if (us < 100'000'000) return absl::StrFormat("%.2f s", value / 1e6);
  return absl::StrFormat("%.0f s", value / 1e6);
}

std::string CauseHint(const TimingReport& report, Cause cause) {
  if (cause == Cause::kOtherBatch) return OwnersHint(report);
  if (report.is_gang) return cause == Cause::kReserved ? "the parts waited for each other" : "";
  if (cause == Cause::kUnfit) return ScarceHint(ScarcestOf(report));
  if (cause == Cause::kLimited && report.max_running != 0) {
    return absl::StrCat("raise --max-running above ", report.max_running);
  }
  if (cause == Cause::kReserved && report.cpus > 1) {
    return "workers idle until enough of their slots are free, so use fewer --cpus";
  }
  if (cause == Cause::kBlocked && report.after_each != 0) {
    return absl::StrCat("the tasks waited for those of batch ", report.after_each);
  }
  return "";
}

std::string ScarcestOf(const TimingReport& report) {
  return report.scarce.empty() ? "" : Printable(report.scarce.front().name, kResourceNameBytesMax);
}

std::string WorkerEventText(const v1::WorkerEvent& event) {
  switch (event.kind()) {
    case v1::WorkerEvent::JOINED:
      return "joined";
    case v1::WorkerEvent::LEFT:
      return "left";
    case v1::WorkerEvent::DIED:
      return event.death().empty() ? "died" : "died (" + event.death() + ")";
    case v1::WorkerEvent::FELL_SILENT:
      return "stopped replying";
    default:
      return "";
  }
}

std::string ExpectedLine(const TimingReport& report) {
  return absl::StrCat(
      "Total expected cost: ",
      report.expected_us.has_value() ? Milliseconds(*report.expected_us) : "not declared", "\n");
}

std::string ElapsedLine(const TimingReport& report) {
  return absl::StrCat("Total elapsed time: ", Milliseconds(report.elapsed_us),
                      report.ended ? "" : " so far", "\n");
}

std::string UsageLines(const TimingReport& report, bool narrow) {
  std::string text = report.cpu.has_value() ? CpuLines(*report.cpu) : "";
  if (report.memory.has_value())
    text += MemoryLines(*report.memory, report.ok + report.failed, narrow);
  return text + NeedsLines(report, narrow);
}

std::string AdviceLines(const TimingReport& report) {
  if (!report.advice.has_value()) return "";
  const OrderAdvice& advice = *report.advice;
  std::string text =
      absl::StrCat("\nWith the longest tasks first, it would\nhave taken ",
                   LongTime(advice.elapsed_us), " instead of ", LongTime(report.elapsed_us), ".\n");
  if (advice.first_option.empty()) {
    absl::StrAppend(&text, "Next time, add: ", advice.option, "\n");
  } else {
    absl::StrAppend(&text, "Run it once with: ", advice.first_option,
                    "\nAfter that, add: ", advice.option, "\n");
  }
  if (report.expected_us.has_value()) text += "Remove the old --expect option then.\n";
  return text;
}

}  // namespace fanmill
