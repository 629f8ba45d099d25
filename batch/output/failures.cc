#include "batch/output/failures.h"

#include <algorithm>
#include <cstdlib>
#include <iterator>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "batch/options/option_advice.h"
#include "batch/output/one_line_command.h"
#include "lib/core/count_text.h"
#include "lib/core/handlers.h"
#include "lib/core/names.h"
#include "lib/core/printable.h"
#include "lib/details/error_line.h"
#include "lib/details/limits.h"
#include "lib/details/line_pattern.h"

namespace fanmill::cli {
namespace {

constexpr size_t kErrorShownBytesMax = 160;
constexpr size_t kWholeErrorBytesMax = 1000;
constexpr size_t kCommandShownBytesMax = 1000;
constexpr size_t kExampleTasksMax = 3;
constexpr size_t kHostsShownMax = 4;

std::vector<std::string> ToolLinesIn(std::string_view text) {
  std::vector<std::string> lines;
  if (FindToolLines(text) == text.npos) return lines;
  for (std::string_view line; (line = TakeLastLine(text)).starts_with(kToolLineMark);) {
    lines.push_back(Printable(line, kCommandShownBytesMax));
  }
  std::ranges::reverse(lines);
  return lines;
}

// Whether /bin/sh complains of what only bash understands. bash words its errors differently.
bool IsMeantForBash(std::string_view said) {
  static constexpr std::string_view kCommands[] = {
      "[[",   "coproc", "declare",   "disown", "function", "let",  "mapfile",
      "popd", "pushd",  "readarray", "shopt",  "source",   "time", "typeset"};
  static constexpr std::string_view kComplaints[] = {": Bad substitution",
                                                     ": Illegal option -",
                                                     ": bad trap",
                                                     ": Syntax error: \"(\" unexpected",
                                                     ": Syntax error: \"&\" unexpected",
                                                     ": Syntax error: redirection unexpected",
                                                     ": Syntax error: Bad fd number",
                                                     ": Syntax error: Bad for loop variable"};
  constexpr std::string_view kNotFound = ": not found";
  if (said.ends_with(kNotFound)) {
    said.remove_suffix(kNotFound.size());
    const std::string_view command = said.substr(said.rfind(' ') + 1);
    const std::string function = absl::StrCat("BASH_FUNC_", std::string(command), "%%");
    return std::getenv(function.c_str()) != nullptr ||  // exported by the user's bash
           std::ranges::find(kCommands, command) != std::end(kCommands);
  }
  return std::ranges::any_of(kComplaints, [said](std::string_view complaint) {
    return said.find(complaint) != std::string_view::npos;
  });
}

// `attempt`: of all these tasks; 0: they differ.
std::string CauseText(std::string text, pb::Status status, uint32_t attempt, std::string_view said,
                      OptionName name_of = AsTyped) {
  const bool has_run = status != pb::LOST && status != pb::NOT_STARTED && status != pb::CANCELLED;
  if (attempt > 1 && has_run) absl::StrAppend(&text, ", on attempt ", attempt);
  // A message ends with its cure, so it stays whole. A still longer line is probably data.
  const size_t shown =
      said.size() <= kWholeErrorBytesMax ? kWholeErrorBytesMax : kErrorShownBytesMax;
  if (!said.empty()) absl::StrAppend(&text, ": ", Printable(said, shown));
  if (IsMeantForBash(said)) {
    absl::StrAppend(&text, " (/bin/sh is not bash here; to use bash: ", HowToUseBash(name_of), ")");
  }
  return text;
}

std::string OwnError(const client::Result& result) {
  const std::string_view whole = LastErrorLine(result.err);
  if (result.error_line.empty() && result.note == pb::NO_NOTE) return std::string(whole);
  const std::string line = LinePattern(result.error_line).Text();
  const bool is_cut = line.ends_with("...") && whole.starts_with(line.substr(0, line.size() - 3));
  return is_cut ? std::string(whole) : line;
}

std::string ExampleKey(const client::Result& result) {
  return absl::StrCat(result.status, " ", result.code, " ",
                      LinePattern(result.error_line).LooseKey());
}

// "3, 5-7" of ascending numbers, from 1.
std::string Numbers(const std::map<uint64_t, std::string>& tasks) {
  std::string text;
  for (auto task = tasks.begin(); task != tasks.end();) {
    const uint64_t first = task->first;
    uint64_t last = first;
    for (++task; task != tasks.end() && task->first == last + 1; ++task) ++last;
    absl::StrAppend(&text, text.empty() ? "" : ", ", first);
    if (last > first) absl::StrAppend(&text, last == first + 1 ? ", " : "-", last);
  }
  return text;
}

std::string Shown(const std::string& command) {
  std::string line = OneLineCommand(command);
  if (line.size() <= kCommandShownBytesMax) return line;
  return Printable(line, kCommandShownBytesMax);  // marked as cut
}

std::string TasksText(const FailureCause& cause, const TaskWords& words) {
  if (cause.failed == 0) return absl::StrCat(CountText(cause.repeated, "attempt"), " retried");
  if (cause.tasks.empty()) return CountText(cause.failed, "task");
  const bool names_all = cause.failed == cause.tasks.size();
  std::map<uint64_t, std::string> numbers;
  for (const uint64_t task : cause.tasks) {
    if (names_all || numbers.size() < kExampleTasksMax) numbers[words.NumberOf(task)];
  }
  if (names_all) return absl::StrCat(cause.failed == 1 ? "task " : "tasks ", Numbers(numbers));
  return absl::StrCat(CountText(cause.failed, "task"), " (", Numbers(numbers), ", ...)");
}

std::string HostsText(const FailureCause& cause) {
  uint64_t rest = cause.failed > 0 ? cause.failed : cause.repeated;
  std::vector<std::string> parts;
  for (const HostFailures& host : cause.hosts) {
    const uint64_t count = std::min(rest, cause.failed > 0 ? host.failed : host.repeated);
    if (count == 0 || parts.size() == kHostsShownMax) break;
    const std::string name = Printable(host.host, kTypedBytesShown);
    if (parts.empty() && count == rest) return absl::StrCat(" (on ", name, ")");
    parts.push_back(absl::StrCat(count, " on ", name));
    rest -= count;
  }
  if (parts.empty()) return "";
  if (rest > 0) parts.push_back(absl::StrCat(rest, " elsewhere"));
  return absl::StrCat(" (", absl::StrJoin(parts, ", "), ")");
}

std::string WithItemsText(const ItemLabels& items) {
  if (items.empty()) return "";
  return absl::StrCat(" (with ", Printable(FormatLabels(items), kErrorShownBytesMax), ")");
}

}  // namespace

std::string CauseLine(const FailureCause& cause, const TaskWords& words) {
  const uint32_t attempt = cause.attempt_min == cause.attempt_max ? cause.attempt_min : 0;
  const bool differ = cause.lines_differ && cause.status != pb::OK;
  // The worker's own line replaces the guess about memory.
  const bool is_explained =
      words.limits_memory && cause.status == pb::SIGNALLED && !cause.line.empty();
  const std::string why =
      is_explained ? WhyFailed(StatusName(cause.status), cause.code, false) : cause.why;
  return absl::StrCat(TasksText(cause, words), ": ",
                      CauseText(why, cause.status, attempt, cause.line),
                      differ ? ", with various messages" : "", words.host ? HostsText(cause) : "",
                      WithItemsText(cause.Items()));
}

bool Failures::Wants(const client::Result& result) const {
  return shown_ < kFailuresShownMax ||
         (example_keys_.size() < kFailureGroupsMax && !example_keys_.contains(ExampleKey(result)));
}

std::string FailureText(const client::Result& result, OptionName name_of) {
  if (result.note == pb::STOPPED_PART) return "stopped, because another part has failed";
  const bool guesses = result.note != pb::OVER_MEMORY;
  return CauseText(WhyFailed(StatusName(result.status), result.code, guesses, name_of("--timeout")),
                   result.status, result.attempt, OwnError(result), name_of);
}

void Failures::Add(const client::Result& result, const std::string& command, uint64_t number,
                   const std::string& host) {
  if (!Wants(result)) return;
  example_keys_.insert(ExampleKey(result));
  std::vector<std::string>& example = examples_[result.task] = ToolLinesIn(result.err);
  if (!command.empty()) example.push_back(Shown(command));
  if (shown_ >= kFailuresShownMax) return;
  ++shown_;
  const std::string text = FailureText(result);
  auto cause = std::ranges::find(causes_, text, &Cause::text);
  if (cause == causes_.end())
    cause = causes_.insert(cause, Cause{text, {}, {}, ToolLinesIn(result.err)});
  cause->tasks[number == 0 ? result.task + 1 : number] = Shown(command);
  // The text names the host that could not start a task.
  if (!host.empty() && result.status != pb::NOT_STARTED) cause->hosts.insert(host);
  cause->items.merge(ParseLabels(result.items));
}

void Failures::UseCauses(const std::vector<FailureCause>& causes, const TaskWords& words) {
  std::vector<FailureGroup> groups;
  uint64_t covered = 0;
  for (const FailureCause& cause : causes) {
    if (cause.failed == 0 || groups.size() == kFailuresShownMax) break;
    covered += cause.failed;
    groups.push_back({CauseLine(cause, words), {}});
    const auto known = std::ranges::find_if(
        cause.tasks, [this](uint64_t task) { return examples_.contains(task); });
    if (known != cause.tasks.end()) groups.back().commands = examples_.at(*known);
  }
  if (covered <= shown_) return;
  shown_ = covered;
  by_cause_ = std::move(groups);
}

void Failures::AddLeft(uint64_t number) {
  ++left_count_;
  if (left_.size() < kFailuresShownMax) left_[number];
}

std::string Failures::LeftText() const {
  if (left_count_ == 0) return "";
  const uint64_t more = left_count_ - left_.size();
  return absl::StrCat(CountText(left_count_, "task"),
                      " left processes in the background, which were killed after --grace: ",
                      left_count_ == 1 ? "task " : "tasks ", Numbers(left_),
                      more > 0 ? absl::StrCat(" and ", more, " more") : "");
}

std::vector<FailureGroup> Failures::Groups() const {
  if (!by_cause_.empty()) return by_cause_;
  std::vector<FailureGroup> groups;
  for (const Cause& cause : causes_) {
    FailureGroup group;
    group.text = absl::StrCat(cause.tasks.size() == 1 ? "task " : "tasks ", Numbers(cause.tasks),
                              ": ", cause.text);
    if (!cause.hosts.empty()) {
      absl::StrAppend(&group.text, " (on ", absl::StrJoin(cause.hosts, ", "), ")");
    }
    group.text += WithItemsText(cause.items);
    group.commands = cause.tool_lines;
    for (const auto& [task, command] : cause.tasks) {
      if (!command.empty()) group.commands.push_back(command);
    }
    groups.push_back(std::move(group));
  }
  return groups;
}

}  // namespace fanmill::cli
