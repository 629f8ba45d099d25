#include "fleet/record/recorded_process.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "lib/os/held_process.h"
#include "lib/os/kin.h"
#include "lib/os/process.h"
#include "lib/os/process_stat.h"

namespace fanmill::fleet {
namespace {

// When the process of this pid started; 0: there is none.
uint64_t StartOf(pid_t pid) {
  const ProcessStat stat = StatOf(pid);
  return stat.HasEnded() ? 0 : stat.began;
}

}  // namespace

RecordedProcess RecordedProcess::Of(pid_t pid, std::string name) {
  return {pid, StartOf(pid), std::move(name), BootId()};
}

bool RecordedProcess::Runs() const {
  return start != 0 && !IsBeforeReboot() && StartOf(pid) == start;
}

bool RecordedProcess::IsEnding() const { return StatOf(pid).is_ending && Runs(); }

bool RecordedProcess::IsBeforeReboot() const { return boot != 0 && boot != BootId(); }

std::optional<std::string> RecordedProcess::OptionValue(const std::string& option) const {
  const std::vector<std::string> words = ArgumentsOf(pid);
  const auto found = std::ranges::find(words, option);
  return words.end() - found > 1 ? std::optional(found[1]) : std::nullopt;
}

void RecordedProcess::Signal(int number) const {
  if (!Runs()) return;
  if (const auto held = HeldProcess::IfBegan(pid, start)) held->Signal(number);
}

std::string RecordedProcess::Line() const {
  return absl::StrCat(pid, " ", start, " ", name, " ", boot);
}

std::optional<RecordedProcess> RecordedProcess::Parse(const std::string& line) {
  const std::vector<std::string> words = absl::StrSplit(line, ' ');
  RecordedProcess process;
  const bool is_whole = words.size() >= 3 && absl::SimpleAtoi(words[0], &process.pid) &&
                        process.pid > 0 && absl::SimpleAtoi(words[1], &process.start) &&
                        (words.size() < 4 || absl::SimpleAtoi(words[3], &process.boot));
  if (!is_whole) return std::nullopt;
  process.name = words[2];
  return process;
}

bool IsRunning(const std::vector<RecordedProcess>& processes, const std::string& name) {
  return std::ranges::any_of(processes, [&name](const RecordedProcess& process) {
    return process.name == name && process.Runs();
  });
}

}  // namespace fanmill::fleet
