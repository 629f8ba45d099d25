#include "cli/output/failures.h"

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <iterator>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/base/exit_code.h"
#include "cli/output/one_line_command.h"
#include "lib/core/count_text.h"
#include "lib/core/handlers.h"
#include "lib/core/notes.h"
#include "lib/core/printable.h"

namespace fanmill::cli {
namespace {

constexpr size_t kErrorShownBytesMax = 160;
constexpr size_t kCommandShownBytesMax = 1000;

// The last line that is not empty. Removes it from the text.
std::string_view TakeLastLine(std::string_view& text) {
  text = text.substr(0, text.find_last_not_of("\n\r ") + 1);
  const size_t begin = text.rfind('\n') + 1;  // npos + 1: the first line
  const std::string_view line = text.substr(begin);
  text = text.substr(0, begin);
  return line;
}

// Returns where the last lines of a tool begin that its worker has quoted, or npos.
size_t FindToolLines(std::string_view text) {
  return text.find(absl::StrCat(kToolLinesHead, kToolLineMark));
}

std::vector<std::string> ToolLinesIn(std::string_view text) {
  std::vector<std::string> lines;
  if (FindToolLines(text) == text.npos) return lines;
  for (std::string_view line; (line = TakeLastLine(text)).starts_with(kToolLineMark);) {
    lines.push_back(Printable(line, kCommandShownBytesMax));
  }
  std::ranges::reverse(lines);
  return lines;
}

// What most often says why: the last line that the task wrote.
std::string_view LastWords(std::string_view text) {
  text = text.substr(0, FindToolLines(text));
  const std::string_view line = TakeLastLine(text);
  return line.starts_with(kLeftProcessesNote) ? TakeLastLine(text) : line;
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

std::string CauseOf(const client::Result& result) {
  std::string text;
  if (result.status == "failed") {
    text = absl::StrCat("exit code ", result.code);
    if (result.code == kExitSignalBase + SIGKILL) {
      absl::StrAppend(&text, " (SIGKILL), perhaps because memory ran out");
    }
  } else if (result.status == "signalled") {
    const char* name = sigabbrev_np(result.code);
    text = absl::StrCat("killed by signal ", result.code,
                        name == nullptr ? "" : absl::StrCat(" (SIG", name, ")"),
                        result.code == SIGKILL ? ", probably because memory ran out" : "");
  } else if (result.status == "timed_out") {
    text = "stopped after its --timeout";
  } else if (result.status == "not_started") {
    text = "could not start";
  } else if (result.status == "lost") {
    text = "given up";
  } else {
    text = result.status;
  }
  const bool has_run = result.status != "lost" && result.status != "not_started";
  if (result.attempt > 1 && has_run) absl::StrAppend(&text, ", on attempt ", result.attempt);
  const std::string_view said = LastWords(result.err);
  if (!said.empty()) absl::StrAppend(&text, ": ", Printable(said, kErrorShownBytesMax));
  if (IsMeantForBash(said)) {
    absl::StrAppend(&text, " (/bin/sh is not bash here; to use bash: bash -c '...' bash)");
  }
  return text;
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

}  // namespace

bool LeftProcesses(const client::Result& result) {
  std::string_view err = result.err;
  return TakeLastLine(err).starts_with(kLeftProcessesNote);
}

void Failures::Add(const client::Result& result, const std::string& command, uint64_t number,
                   const std::string& host) {
  if (full()) return;
  ++shown_;
  const std::string text = CauseOf(result);
  auto cause = std::find_if(causes_.begin(), causes_.end(),
                            [&text](const Cause& known) { return known.text == text; });
  if (cause == causes_.end())
    cause = causes_.insert(cause, Cause{text, {}, {}, ToolLinesIn(result.err)});
  cause->tasks[number == 0 ? result.task + 1 : number] = Shown(command);
  // The text names the host that could not start a task.
  if (!host.empty() && result.status != "not_started") cause->hosts.insert(host);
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
  std::vector<FailureGroup> groups;
  for (const Cause& cause : causes_) {
    FailureGroup group;
    group.text = absl::StrCat(cause.tasks.size() == 1 ? "task " : "tasks ", Numbers(cause.tasks),
                              ": ", cause.text);
    if (!cause.hosts.empty()) {
      absl::StrAppend(&group.text, " (on ", absl::StrJoin(cause.hosts, ", "), ")");
    }
    group.commands = cause.tool_lines;
    for (const auto& [task, command] : cause.tasks) {
      if (!command.empty()) group.commands.push_back(command);
    }
    groups.push_back(std::move(group));
  }
  return groups;
}

}  // namespace fanmill::cli
