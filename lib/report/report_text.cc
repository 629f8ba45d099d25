// The report for people: what the ZeroMQ Guide prints, then where the time went.
#include <algorithm>
#include <cmath>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "lib/core/count_text.h"
#include "lib/core/printable.h"
#include "lib/core/size_text.h"
#include "lib/report/cause_words.h"
#include "lib/report/figures.h"
#include "lib/report/timing_report.h"

namespace fanmill {
namespace {

constexpr size_t kWorkerLinesMax = 64;
constexpr size_t kMissingNamesMax = 8;
constexpr int kBarWidth = 20;
constexpr double kHintFromPercent = 1;

std::string SlotsText(double slots) {
  if (slots == std::floor(slots)) return CountText(static_cast<uint64_t>(slots), "slot");
  return absl::StrFormat("%.1f slots on average", slots);
}

// " (3.1 times)", " (1.05 times)"
std::string Times(double ratio) {
  if (ratio < 0.005) return " (less than 0.01 times)";
  return absl::StrFormat(" (%.*f times)", ratio < 2 ? 2 : 1, ratio);
}

std::string Counts(const TimingReport& report) {
  std::string text = absl::StrCat("\nbatch ", report.batch);
  if (!report.name.empty()) absl::StrAppend(&text, " (", Printable(report.name, 30), ")");
  absl::StrAppend(&text, ": ", CountText(report.tasks, "task"), ", ", report.ok, " ok, ",
                  report.failed, " failed, ", report.cancelled, " cancelled\n");
  if (!report.owner.empty()) absl::StrAppend(&text, "owner: ", Printable(report.owner, 64), "\n");
  if (report.retry_of != 0) absl::StrAppend(&text, "retry of batch ", report.retry_of, "\n");
  if (!report.halted.empty()) {
    absl::StrAppend(&text, "stopped by --halt: ", Printable(report.halted, 60), "\n");
  }
  if (!report.cancel_reason.empty()) {
    absl::StrAppend(&text, "cancelled: ", Printable(report.cancel_reason, 69), "\n");
  }
  if (report.late > 0) {
    absl::StrAppend(&text, "ignored ", CountText(report.late, "late result"),
                    " of tasks that had already ended\n");
  }
  return text;
}

std::string Share(const std::string& what, uint64_t us, uint64_t whole) {
  const double percent = Percent(us, whole);
  const std::string bar(static_cast<size_t>(std::lround(percent / 100 * kBarWidth)), '#');
  std::string line =
      absl::StrFormat("  %-26s %12.3f s %7.1f %%  %s", what, InSeconds(us), percent, bar);
  line.erase(line.find_last_not_of(' ') + 1);
  return line + "\n";
}

std::string WhereTheTimeWent(const TimingReport& report) {
  if (!report.ended) return "";  // the slots' accounts come at the end
  std::string text = absl::StrCat("\nHow the slots spent their time (",
                                  CountText(report.per_worker.size(), "worker"), ", ",
                                  SlotsText(report.slots.value_or(0)), ")\n");
  absl::StrAppend(&text, Share("running tasks", report.run_us, report.capacity_us));
  if (report.cpus > 1) absl::StrAppend(&text, "    each task takes ", report.cpus, " slots\n");
  for (size_t i = 0; i < kCauses; ++i) {
    if (report.lost_us[i] == 0) continue;
    const auto cause = static_cast<Cause>(i);
    absl::StrAppend(&text, Share(WordsOf(cause).in_cluster, report.lost_us[i], report.capacity_us));
    const std::string hint = CauseHint(report, cause);
    if (!hint.empty() && Percent(report.lost_us[i], report.capacity_us) >= kHintFromPercent) {
      absl::StrAppend(&text, "    ", hint, "\n");
    }
  }
  absl::StrAppend(&text, Share("total", report.capacity_us, report.capacity_us));
  return text;
}

// Compares the work with the declared costs, which are work too.
std::string Work(const TimingReport& report) {
  if (report.run_us == 0) return "";
  std::string text = "\nWork: ";
  if (report.expected_us.has_value()) {
    absl::StrAppend(&text, "expected ", Short(*report.expected_us), ", ");
  }
  absl::StrAppend(&text, report.ended ? "took " : "so far ", Short(report.task_run_us));
  if (report.cost_ratio.has_value()) absl::StrAppend(&text, Times(*report.cost_ratio));
  return text + "\n";
}

// Compares the elapsed time with the shortest time in which these slots could have done the work.
// Empty if some slots sent no account: their number is unknown.
std::string Wall(const TimingReport& report) {
  if (!report.missing.empty() || report.run_us == 0) return "";
  if (report.lower_bound_us.value_or(0) == 0 || !report.slots.has_value()) return "";
  return absl::StrCat("Wall: best possible ", Short(*report.lower_bound_us), " on ",
                      SlotsText(*report.slots), ", took ", Short(report.elapsed_us),
                      Times(InSeconds(report.elapsed_us) / InSeconds(*report.lower_bound_us)),
                      "\n");
}

std::string TaskTimes(const TimingReport& report) {
  if (report.task_us.empty()) return "";
  std::string text = "\nTask duration";
  for (const auto& [name, us] : report.task_us) absl::StrAppend(&text, "   ", name, " ", Short(us));
  return text + "\n";
}

std::string Durability(const TimingReport& report) {
  if (report.durability != "os") return "";
  return "\nDurability: os (a crash of the ventilator's or the sink's machine could have\n"
         "lost tasks or results)\n";
}

// What a worker lost most to, for the last column.
std::string MostLost(const WorkerTiming& worker) {
  const auto most = std::max_element(worker.lost_us.begin(), worker.lost_us.end());
  if (*most == 0) return "";
  return absl::StrFormat("%s %.1f %%", CauseName(static_cast<Cause>(most - worker.lost_us.begin())),
                         Percent(*most, worker.capacity_us));
}

// A worker that gave no account told no slots either.
std::string Known(uint32_t slots) { return slots == 0 ? "?" : absl::StrCat(slots); }

std::string Busy(const TimingReport& report, const WorkerTiming& worker) {
  if (!report.ended || worker.capacity_us == 0 || worker.slots == 0) return "?";
  return absl::StrFormat("%.1f %%", Percent(worker.run_us, worker.capacity_us));
}

std::string Workers(const TimingReport& report) {
  if (report.per_worker.empty()) return "";
  std::string text = absl::StrFormat("\n%6s  %-17s %5s %8s %9s %7s  %s\n", "worker", "name",
                                     "slots", "tasks", "seconds", "busy", "most lost to");
  const size_t lines = std::min(report.per_worker.size(), kWorkerLinesMax);
  for (size_t i = 0; i < lines; ++i) {
    const WorkerTiming& worker = report.per_worker[i];
    absl::StrAppendFormat(&text, "%6d  %-17s %5s %8d %9.3f %7s  %s\n", worker.number,
                          Printable(worker.name, 17), Known(worker.slots), worker.tasks,
                          InSeconds(worker.run_us), Busy(report, worker), MostLost(worker));
  }
  if (lines < report.per_worker.size()) {
    absl::StrAppend(&text, "        and ", report.per_worker.size() - lines,
                    " more workers; --json shows all\n");
  }
  return text;
}

struct ByteColumn {
  const char* name;
  uint64_t (pb::FileBytes::*count)() const;
};

std::string ByteTable(const TimingReport& report, const char* title,
                      std::initializer_list<ByteColumn> columns) {
  std::string text = absl::StrFormat("\n%s\n%6s  %-17s", title, "worker", "name");
  for (const ByteColumn& column : columns) absl::StrAppendFormat(&text, " %10s", column.name);
  const auto add_row = [&](const std::string& number, const std::string& name,
                           const pb::FileBytes& bytes, bool is_known) {
    absl::StrAppendFormat(&text, "\n%6s  %-17s", number, name);
    for (const ByteColumn& column : columns)
      absl::StrAppendFormat(&text, " %10s", is_known ? SizeText((bytes.*column.count)()) : "?");
  };
  for (size_t i = 0; i < std::min(report.per_worker.size(), kWorkerLinesMax); ++i) {
    const WorkerTiming& worker = report.per_worker[i];
    add_row(absl::StrCat(worker.number), Printable(worker.name, 17), worker.file_bytes,
            worker.slots != 0);
  }
  if (report.per_worker.size() > 1) add_row("", "all workers", report.file_bytes, true);
  return text + "\n";
}

std::string FileRows(const TimingReport& report) {  // R182
  if (!report.has_files) return "";
  using Bytes = pb::FileBytes;
  std::string text = ByteTable(report, "Files",
                               {{"fetched", &Bytes::fetched},
                                {"cached", &Bytes::cached},
                                {"in place", &Bytes::in_place},
                                {"returned", &Bytes::returned},
                                {"via peers", &Bytes::from_peers}});
  if (HasRemote(report.file_bytes)) {
    text += ByteTable(report, "Files in object storage",
                      {{"downloaded", &Bytes::from_remote}, {"uploaded", &Bytes::to_remote}});
  }
  return report.link.has_value() ? text + "\n" + LinkText(report) + "\n" : text;
}

std::string Missing(const TimingReport& report) {
  if (report.complete) return "";
  if (report.missing.empty()) {
    return report.ended
               ? "\nIncomplete report: timing data from some workers has not arrived yet.\n"
               : "\nIncomplete report: the batch has not ended yet.\n";
  }
  std::vector<std::string> names;
  for (const std::string& name : report.missing) {
    if (names.size() == kMissingNamesMax) break;
    names.push_back(Printable(name, 64));
  }
  const size_t more = report.missing.size() - names.size();
  return absl::StrCat("\nIncomplete report: these workers have not sent their idle times:\n  ",
                      absl::StrJoin(names, "\n  "),
                      more == 0 ? "" : absl::StrCat("\n  and ", more, " more"), "\n");
}

}  // namespace

std::string ToText(const TimingReport& report) {
  return absl::StrCat(ExpectedLine(report), ElapsedLine(report), Work(report), Wall(report),
                      FindingsText(report.findings), Counts(report), WhereTheTimeWent(report),
                      TaskTimes(report), UsageLines(report, false), Workers(report),
                      FileRows(report), AdviceLines(report), Durability(report), Missing(report));
}

}  // namespace fanmill
