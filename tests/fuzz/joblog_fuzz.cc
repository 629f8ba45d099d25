// Joblogs: the tasks that were read, when they are logged again in another layout and another style
// of quoting, have the same times, ends and words.
#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "batch/input/joblog_reader.h"
#include "lib/command/shell_quote.h"
#include "lib/core/check.h"
#include "lib/core/duration_text.h"
#include "lib/core/limits.h"
#include "tests/fuzz/rows.h"
#include "tests/fuzz/target.h"

namespace fanmill::fuzz {
namespace {

std::optional<std::vector<cli::LoggedTask>> TasksOf(std::string_view text) {
  std::vector<cli::LoggedTask> tasks;
  const absl::Status read =
      cli::ReadJoblog(FileWith(text).get(), "log", [&tasks](const cli::LoggedTask& task) {
        tasks.push_back(task);
        return absl::OkStatus();
      });
  return read.ok() ? std::optional(tasks) : std::nullopt;
}

}  // namespace

std::vector<std::string> Samples() {
  return {
      "Seq\tHost\tStarttime\tJobRuntime\tSend\tReceive\tExitval\tSignal\tCommand\n"
      "1\t:\t17.865\t     0.006\t0\t16\t0\t0\techo 'it'\"'\"'s' \"a \\\" b\" 'x\ty'\n"
      "2\th1\t18.000\t  5000.000\t0\t0\t-1\t15\tsh -c 'echo '\\''a'$'\\x0a''b'\\'''\n3\t:\t1",
      "\xef\xbb\xbftitle\r\nJobRuntime\tExitval\tSignal\tCpuTime\tCommand\r\n\r\n"
      "1.5\t0\t0\tNA\t\"echo \"\"a\"\"\"\r\nCommand\tSignal\tExitval\tJobRuntime\nx\\ y\t0\t1\t2"};
}

bool Holds(std::string_view input) {
  const auto tasks = TasksOf(input);
  if (!tasks.has_value()) return false;
  std::string written = "Signal\tExitval\tJobRuntime\tCommand\r\n";
  for (const cli::LoggedTask& task : *tasks) {
    FANMILL_CHECK(task.run >= Duration{0} && task.run <= Micros(kDurationMax));
    std::string command = ShellQuote(cli::UnquotedWords(task.command));
    FANMILL_CHECK(cli::UnquotedWords(command) == cli::UnquotedWords(task.command));
    if (command.find('\0') != std::string::npos) return true;  // It would be read as a newline.
    std::ranges::replace(command, '\n', '\0');
    absl::StrAppend(&written, "0\t", task.ok ? 0 : 1, "\t", FormatDuration(task.run), "\t", command,
                    "\r\n");
  }
  const auto again = TasksOf(written);
  const auto is_same = [](const cli::LoggedTask& a, const cli::LoggedTask& b) {
    return a.run == b.run && a.ok == b.ok &&
           cli::UnquotedWords(a.command) == cli::UnquotedWords(b.command);
  };
  FANMILL_CHECK(again.has_value() && std::ranges::equal(*tasks, *again, is_same));
  return true;
}

}  // namespace fanmill::fuzz
