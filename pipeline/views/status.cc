#include "pipeline/views/status.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "lib/command/shell_quote.h"
#include "lib/core/count_text.h"
#include "lib/core/duration_text.h"
#include "lib/core/printable.h"
#include "pipeline/views/phrases.h"

namespace fanmill::pipeline {
namespace {

using namespace views;  // NOLINT(google-build-using-namespace)

std::string StateText(const Summary& summary) {
  if (summary.state() == Summary::RUNNING) {
    return absl::StrCat("running on ", Printable(summary.host(), kNameBytesShown),
                        summary.pid() == 0 ? "" : absl::StrCat(" (pid ", summary.pid(), ")"));
  }
  if (summary.state() != Summary::STOPPED) return StateName(summary);
  if (summary.why_stopped().empty()) return "stopped (interrupted or killed)";
  return "stopped (" + Printable(summary.why_stopped(), kTextBytesShown) + ")";
}

std::string ResumeText(const Summary& summary) {
  if (summary.state() != Summary::STOPPED) return "";
  const auto& asked = summary.asked();
  Texts words = {summary.file()};
  for (const auto& [option, values] : {std::pair("--set", &asked.assignments()),
                                       {"--remote", &asked.remotes()},
                                       {"--until", &asked.until()},
                                       {"--accept", &asked.accepted()}}) {
    for (const std::string& value : *values) words.insert(words.end(), {option, value});
  }
  if (asked.keeps_temporary()) words.emplace_back("--keep-temporary");
  return absl::StrCat("; to resume: fanmill pipeline ", summary.is_local() ? "run" : "submit", " ",
                      Printable(ShellQuote(words), kTextBytesShown));
}

std::string ClockRow(const Summary& summary) {
  const auto clock = [](int64_t us) { return ClockText(Micros(ToSeconds(us) * 1e6)); };
  std::string row = "elapsed " + clock(summary.elapsed_us());
  if (summary.has_expected_us()) row += ", expected " + clock(summary.expected_us());
  const std::string left = clock(summary.left_us());
  if (!summary.is_left_partial()) return row + ", " + left + " left";
  return row + (left == "0s" ? ", time left unknown" : ", at least " + left + " left");
}

uint64_t EndedTasks(const StageSummary& stage) {
  return stage.reused() + stage.ok() + stage.failed();
}

std::string FractionText(const StageSummary& stage) {
  return absl::StrCat(EndedTasks(stage), "/",
                      stage.has_tasks() ? absl::StrCat(stage.tasks()) : "?");
}

std::string BarText(const StageSummary& stage, int width) {
  const double share = static_cast<double>(EndedTasks(stage)) / std::max<double>(stage.tasks(), 1);
  std::string bar(static_cast<size_t>(std::min(share, 1.0) * width), '#');
  bar.resize(width, '.');
  return "[" + bar + "]";
}

// Ranks the stages for a terminal that has no room for all of them.
int Urgency(const StageSummary& stage) {
  if (stage.failed() > 0 || !stage.obstacle().empty()) return stage.sent() > 0 ? 4 : 3;
  if (stage.sent() > 0) return 2;
  return stage.waiting() > 0 || !stage.has_tasks() ? 1 : 0;
}

}  // namespace

std::string StatusText(const Summary& summary) {
  std::vector<Texts> rows;
  for (const StageSummary& stage : summary.stages()) {
    const char* label = stage.batches().empty()     ? ""
                        : stage.batches_size() == 1 ? "batch "
                                                    : "batches ";
    rows.push_back(
        {Printable(stage.name(), kNameBytesShown), FractionText(stage), CountsText(summary, stage),
         absl::StrCat(label, absl::StrJoin(stage.batches(), ", "), *label == 0 ? "" : "  ",
                      Printable(stage.obstacle(), kTextBytesShown))});
  }
  const std::string failures = JoinLines(FailureLines(summary));
  const std::string setting = SettingText(summary);
  return absl::StrCat(
      Printable(summary.file(), kTextBytesShown), ": ", StateText(summary), ResumeText(summary),
      "\n", setting, setting.empty() ? "" : "\n",
      summary.state() == Summary::RUNNING ? ClockRow(summary) : ElapsedText(summary), "\n\n",
      JoinLines(AlignColumns(rows)), failures.empty() ? "" : "\n", failures);
}

std::string ProgressRows(const Summary& summary, int columns, int rows) {
  if (columns <= 0 || rows <= 0) return "";
  std::vector<Texts> table;
  const auto add = [&](const std::string& name, const StageSummary& stage) {
    // An obstacle needs the room of the other counts.
    const std::string failed = stage.failed() > 0 ? absl::StrCat(stage.failed(), " failed, ") : "";
    table.push_back(
        {Printable(name, std::max(columns / 3, 15)),
         columns < 60 ? "" : BarText(stage, std::min(columns / 8, 20)), FractionText(stage),
         stage.obstacle().empty() ? CountsText(summary, stage) : failed + stage.obstacle()});
  };
  const int count = summary.stages_size();
  const std::vector<int> shown = BestIndices(count, count < rows ? count : rows - 2,
                                             [&](int i) { return Urgency(summary.stages(i)); });
  for (const int i : shown) add(summary.stages(i).name(), summary.stages(i));
  if (count >= rows && rows > 1) {
    add(CountText(count - shown.size(), shown.empty() ? "stage" : "more stage"),
        SumOfStages(summary, shown));
  }
  Texts lines = AlignColumns(table);
  lines.push_back(ClockRow(summary));
  // No character takes more columns than bytes.
  for (std::string& line : lines) line = Printable(line, columns);
  return absl::StrJoin(lines, "\n");
}

std::vector<std::string> ClosingLines(const Summary& summary) {
  Texts lines = FailureLines(summary);
  if (const auto& files = summary.leftovers(); !files.empty()) {
    const uint64_t count = std::max<uint64_t>(summary.leftover_count(), files.size());
    lines.insert(lines.begin(), absl::StrCat("ignored ", CountText(count, "leftover file"),
                                             " that no task returns: ",
                                             ListText({files.begin(), files.end()}, count),
                                             "; fanmill pipeline clean deletes leftovers"));
  }
  if (const auto& files = summary.set_aside(); !files.empty()) {
    const uint64_t count = std::max<uint64_t>(summary.set_aside_count(), files.size());
    lines.insert(lines.begin(), absl::StrCat("replaced ", CountText(count, "file"),
                                             " that no finished task had written, and kept ",
                                             count == 1 ? "it" : "them", " as ",
                                             ListText({files.begin(), files.end()}, count)));
  }
  for (const std::string& notice : summary.notices())
    lines.push_back(Printable(notice, kTextBytesShown));
  const StageSummary sum = SumOfStages(summary);
  lines.push_back(absl::StrCat(
      StateText(summary), ": ", CountText(sum.ok() + sum.failed(), "task"), " run",
      sum.failed() > 0 ? absl::StrCat(" (", sum.failed(), " failed)") : "", ", ", ReusedOnly(sum),
      " reused", sum.accepted() > 0 ? absl::StrCat(", ", sum.accepted(), " accepted") : "", "; ",
      ElapsedText(summary), ResumeText(summary)));
  return lines;
}

}  // namespace fanmill::pipeline
