#include "pipeline/views/phrases.h"

#include <cmath>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "lib/command/shell_quote.h"
#include "lib/core/count_text.h"
#include "lib/core/printable.h"
#include "monitor/page/words.h"

namespace fanmill::pipeline::views {

double BoundSeconds(const Summary& summary) {
  const double spread = summary.slots() == 0 ? 0 : ToSeconds(summary.work_us()) / summary.slots();
  return std::max(ToSeconds(summary.critical_path_us()), spread);
}

StageSummary SumOfStages(const Summary& summary, const std::vector<int>& omitted) {
  StageSummary sum;
  for (int i = 0; i < summary.stages_size(); ++i) {
    if (std::binary_search(omitted.begin(), omitted.end(), i)) continue;
    const StageSummary& stage = summary.stages(i);
    if (stage.has_tasks()) sum.set_tasks(sum.tasks() + stage.tasks());
    sum.set_reused(sum.reused() + stage.reused());
    sum.set_accepted(sum.accepted() + stage.accepted());
    sum.set_ok(sum.ok() + stage.ok());
    sum.set_failed(sum.failed() + stage.failed());
    sum.set_skipped(sum.skipped() + stage.skipped());
    sum.set_sent(sum.sent() + stage.sent());
    sum.set_waiting(sum.waiting() + stage.waiting());
  }
  return sum;
}

Summary::State StateOf(const Summary& summary) {
  return Summary::State_IsValid(summary.state()) ? summary.state() : Summary::STOPPED;
}

const char* StateName(const Summary& summary) {
  constexpr const char* kNames[] = {"running", "stopped", "done", "failed", "cancelled"};
  static_assert(std::size(kNames) == Summary::State_ARRAYSIZE);
  return kNames[StateOf(summary)];
}

std::string TimeText(double seconds) {
  if (seconds <= 0) return "0 s";
  return absl::StrReplaceAll(page::Span(seconds).text(), {{"\u00a0", " "}, {"µ", "u"}});
}

std::string ElapsedText(const Summary& summary) {
  const double expected = ToSeconds(summary.expected_us());
  return "elapsed " + TimeText(ToSeconds(summary.elapsed_us())) +
         (expected > 0 ? ", expected " + TimeText(expected) + ExpectedNote(summary) : "");
}

std::string ExpectedNote(const Summary& summary) {
  const auto& first = summary.first();
  const char* const omitted = first.has_remote() ? " without transfers" : "";
  const double before = ToSeconds(first.expected_us());
  const double change = ToSeconds(summary.expected_us()) - before;
  if (before <= 0 || std::abs(change) <= before / 20) return omitted;
  Texts reasons;
  if (first.slots() != summary.slots()) reasons.push_back("on " + CountText(first.slots(), "slot"));
  if (const auto& names = first.unknown(); !names.empty()) {
    reasons.push_back("before the values of " +
                      ListText({names.begin(), names.end()}, names.size()) + " were known");
  }
  if (reasons.empty()) reasons.emplace_back("before it was known which tasks had to run");
  return absl::StrCat(omitted, " (at first ", TimeText(before), ", ", absl::StrJoin(reasons, ", "),
                      ")");
}

std::string CountsText(const Summary& summary, const StageSummary& stage) {
  const std::pair<uint64_t, const char*> counts[] = {
      {stage.failed(), " failed"},
      {stage.sent(), " sent"},
      {stage.ok(), " ok"},
      {ReusedOnly(stage), " reused"},
      {stage.accepted(), " accepted"},
      {stage.skipped(), " skipped"},
      {stage.waiting(), summary.state() == Summary::CANCELLED ? " cancelled" : " waiting"}};
  Texts parts;
  for (const auto& [count, word] : counts) {
    if (count > 0) parts.push_back(absl::StrCat(count, word));
  }
  if (parts.empty()) return stage.has_tasks() ? "no tasks" : "values unknown";
  return absl::StrJoin(parts, ", ");
}

std::string SettingText(const Summary& summary) {
  Texts words;
  for (const std::string& entry : summary.asked().assignments())
    words.insert(words.end(), {"--set", entry});
  return words.empty() ? "" : "with " + Printable(ShellQuote(words), kTextBytesShown);
}

std::string ListText(const Texts& names, uint64_t count) {
  const size_t shown = std::min(names.size(), kListedMax);
  std::string text;
  for (size_t i = 0; i < shown; ++i) {
    absl::StrAppend(&text, i == 0 ? "" : ", ", Printable(names[i], kNameBytesShown));
  }
  return count > shown ? absl::StrCat(text, " and ", count - shown, " more") : text;
}

Texts FailureLines(const Summary& summary) {
  Texts causes;
  Texts ids[kListedMax];
  Texts logs[kListedMax];
  uint64_t listed = 0;
  for (const auto& failure : summary.failures()) {
    const size_t i = std::ranges::find(causes, failure.cause()) - causes.begin();
    if (i == kListedMax) continue;
    if (i == causes.size()) causes.push_back(failure.cause());
    ids[i].push_back(failure.id());
    if (!failure.log().empty()) logs[i].push_back(failure.log());
    ++listed;
  }
  Texts lines;
  for (size_t i = 0; i < causes.size(); ++i) {
    lines.push_back(ListText(ids[i], ids[i].size()) +
                    " failed: " + Printable(causes[i], kTextBytesShown) +
                    (logs[i].empty() ? "" : "; see " + ListText(logs[i], logs[i].size())));
  }
  const StageSummary sum = SumOfStages(summary);
  const uint64_t failed = std::max<uint64_t>(sum.failed(), summary.failures_size());
  if (failed > listed) lines.push_back(CountText(failed - listed, "more task") + " failed");
  if (sum.skipped() > 0) {
    lines.push_back(CountText(sum.skipped(), "task") + " did not start because of " +
                    (failed == 1 ? "this failure" : "these failures"));
  }
  if (summary.has_halted()) {
    const std::string& why = summary.halted().why();
    const uint64_t rest = sum.waiting() + sum.sent();
    lines.push_back(absl::StrCat(
        "--halt: ", why.empty() ? "its condition was met" : Printable(why, kTextBytesShown),
        rest == 0 ? "" : "; " + CountText(rest, "task") + (rest == 1 ? " remains" : " remain")));
  }
  if (const auto& files = summary.changed(); !files.empty()) {
    lines.push_back(ListText({files.begin(), files.end()}, files.size()) +
                    " changed during the run; run the pipeline again");
  }
  return lines;
}

Texts AlignColumns(const std::vector<Texts>& rows) {
  Texts lines(rows.size());
  for (size_t column = 0; !rows.empty() && column < rows[0].size(); ++column) {
    size_t width = 0;
    for (const Texts& row : rows) width = std::max(width, row[column].size());
    for (size_t i = 0; width > 0 && i < rows.size(); ++i) {
      lines[i].append(rows[i][column]).append(width + 2 - rows[i][column].size(), ' ');
    }
  }
  for (std::string& line : lines) absl::StripTrailingAsciiWhitespace(&line);
  return lines;
}

std::string JoinLines(const Texts& lines) {
  return absl::StrJoin(lines, "\n") + (lines.empty() ? "" : "\n");
}

}  // namespace fanmill::pipeline::views
