#include "lib/fleet/recorded_process.h"

#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "lib/os/file.h"
#include "lib/os/process.h"
#include "lib/os/process_stat.h"

namespace fanmill::fleet {
namespace {

// When the process of this pid started; 0: there is none.
uint64_t StartOf(pid_t pid) {
  const ProcessStat stat = StatOf(pid);
  return stat.IsDead() ? 0 : stat.began;
}

}  // namespace

RecordedProcess RecordedProcess::Of(pid_t pid, std::string name) {
  return {pid, StartOf(pid), std::move(name), BootId()};
}

bool RecordedProcess::Runs() const {
  return start != 0 && !IsBeforeReboot() && StartOf(pid) == start;
}

bool RecordedProcess::IsBeforeReboot() const { return boot != 0 && boot != BootId(); }

// The descriptor refers to the process even if another one has its pid by now.
void RecordedProcess::Signal(int number) const {
  const FileDescriptor held(static_cast<int>(syscall(SYS_pidfd_open, pid, 0)));
  if (held.get() >= 0 && Runs()) {
    syscall(SYS_pidfd_send_signal, held.get(), number, nullptr, 0);
  }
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

}  // namespace fanmill::fleet
