#include "batch/input/run_times.h"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <functional>
#include <iterator>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "batch/input/joblog_reader.h"
#include "batch/options/batch_names.h"
#include "lib/command/placeholders.h"
#include "lib/core/handlers.h"
#include "lib/core/printable.h"
#include "lib/os/file.h"
#include "lib/os/process.h"

namespace fanmill::cli {
namespace {

constexpr uint32_t kSlotsTriedMax = 256;  // for a COMMAND with {%}
constexpr size_t kLoggedBytesShown = 100;

uint64_t HashOf(std::string_view text) { return std::hash<std::string_view>()(text); }

// GNU parallel logs a script alone, and Fanmill logs it after "sh -c".
std::string CommandText(std::vector<std::string> words) {
  if (words.size() == 3 && (words[0] == "sh" || words[0] == "/bin/sh") && words[1] == "-c") {
    words = UnquotedWords(words[2]);
  }
  return absl::StrJoin(words, std::string(1, '\0'));
}

}  // namespace

bool NamesBatch(const std::string& word) {
  if (IsStampedName(word)) return word.find('.') == word.npos;
  return word == "last" || (!word.empty() && word.find_first_not_of("0123456789") == word.npos);
}

absl::StatusOr<RunTimes> RunTimes::FromJoblog(const std::string& path, const v1::Spec& spec) {
  const bool is_tool = IsTool(spec.handler());
  if (!is_tool && !HasCommand(spec.handler())) {
    return absl::InvalidArgumentError(absl::StrCat("a joblog has no commands for --handler ",
                                                   spec.handler(), ": name a batch instead"));
  }
  const FileDescriptor file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (file.get() < 0) {
    return absl::Status(
        errno == ENOENT ? absl::StatusCode::kNotFound : absl::StatusCode::kInvalidArgument,
        absl::StrCat("cannot read ", path, ": ", ErrorText(errno)));
  }
  RunTimes times(path);
  if (!is_tool) times.command_.emplace(RecipeOf(spec));
  const absl::Status read = ReadJoblog(file.get(), path, [&times](const LoggedTask& task) {
    if (times.empty()) times.first_command_ = Printable(task.command, kLoggedBytesShown);
    // The command of a tool's task is its payload in quotes. The log counts in milliseconds.
    return times.Add(CommandText(UnquotedWords(task.command)), std::max(task.run, Millis(1)),
                     task.ok);
  });
  if (!read.ok()) return read;
  times.Finish();
  return times;
}

absl::Status RunTimes::Add(std::string_view payload, Duration run, bool ok) {
  if (entries_.size() == kRunTimesMax) return TooMany();
  entries_.push_back({HashOf(payload), std::max(run, Micros(1)), ok});  // A cost of 0 is none.
  return absl::OkStatus();
}

void RunTimes::Finish() {
  if (entries_.empty()) return;
  const bool has_ok = std::ranges::any_of(entries_, &Entry::ok);
  std::vector<Duration> runs;
  for (const Entry& entry : entries_) {
    if (entry.ok == has_ok) runs.push_back(entry.run);
  }
  const auto middle = runs.begin() + std::ssize(runs) / 2;
  std::ranges::nth_element(runs, middle);
  median_ = *middle;
  std::ranges::stable_sort(entries_, [](const Entry& a, const Entry& b) {
    return std::tie(a.key, a.ok) < std::tie(b.key, b.ok);
  });
}

std::optional<Duration> RunTimes::Find(std::string_view payload, uint64_t number) const {
  if (!command_.has_value()) return FindKey(HashOf(payload));
  // The log does not record the slot in which the task ran.
  std::optional<uint64_t> tried;
  for (uint32_t slot = 1; slot <= kSlotsTriedMax; ++slot) {
    const uint64_t key = HashOf(CommandText(command_->Expand(payload, number, slot).argv));
    if (std::exchange(tried, key) == key) break;
    if (const std::optional<Duration> run = FindKey(key)) return run;
  }
  return std::nullopt;
}

std::optional<Duration> RunTimes::FindKey(uint64_t key) const {
  const auto after = std::ranges::upper_bound(entries_, key, {}, &Entry::key);
  if (after == entries_.begin() || std::prev(after)->key != key) return std::nullopt;
  const Entry& entry = *std::prev(after);
  return entry.ok ? entry.run : std::max(entry.run, median_);
}

absl::Status RunTimes::NoMatch(std::string_view payload) const {
  std::string why = absl::StrCat("no task of ", name_, " has the values of a new task");
  if (empty()) why = absl::StrCat(name_, " has no finished tasks");
  if (!empty() && command_.has_value()) {
    why = absl::StrCat(name_, " is the joblog of other commands: it starts with \"", first_command_,
                       "\", and the new tasks with \"",
                       Printable(command_->CommandLine(payload, 1), kLoggedBytesShown), "\"");
  }
  return absl::InvalidArgumentError(absl::StrCat(why, ". Name another run, or remove the option"));
}

absl::Status RunTimes::TooMany() const {
  return absl::InvalidArgumentError(absl::StrCat(
      name_, " has more than ", kRunTimesMax, " tasks; declare the costs with --expect {COLUMN}"));
}

}  // namespace fanmill::cli
