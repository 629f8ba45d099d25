#include "lib/os/process_stat.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <csignal>
#include <fstream>
#include <string>
#include <string_view>

#include "lib/os/file.h"

namespace fanmill {
namespace {

// Its fields are numbers, but for a name of 16 bytes.
constexpr size_t kStatBytesMax = 2048;

// The fields of /proc/PID/stat behind the name, counted as proc(5) does.
constexpr int kStateField = 3;
constexpr int kParentField = 4;
constexpr int kFlagsField = 9;
constexpr int kMajorFaultsField = 12;
constexpr int kFirstCpuField = 14;  // utime, stime, cutime and cstime
constexpr int kLastCpuField = 17;
constexpr int kThreadsField = 20;
constexpr int kBeganField = 22;
constexpr int kPendingSignalsField = 31;

// PF_EXITING and PF_SIGNALED of the kernel's sched.h.
constexpr uint64_t kEndingFlags = 0x4 | 0x400;

ProcessStat ReadStat(int folder, const char* path) {
  const FileDescriptor file(openat(folder, path, O_RDONLY | O_CLOEXEC));
  char bytes[kStatBytesMax];
  const ssize_t size = file.get() < 0 ? -1 : read(file.get(), bytes, sizeof bytes);
  if (size <= 0) return {};
  return ParseProcessStat({bytes, static_cast<size_t>(size)});
}

}  // namespace

// The name, which may hold anything, ends at the last parenthesis.
ProcessStat ParseProcessStat(std::string_view text) {
  const size_t name_end = text.rfind(')');
  if (name_end == std::string_view::npos || name_end + 4 >= text.size()) return {};
  ProcessStat stat;
  stat.state = text[name_end + 2];
  const char* const end = text.data() + text.size();
  const char* at = text.data() + name_end + 2;
  uint64_t flags = 0;
  uint64_t signals = 0;
  for (int field = kStateField; at < end && field <= kPendingSignalsField; ++field) {
    if (field == kParentField) std::from_chars(at, end, stat.parent);
    if (field == kFlagsField) std::from_chars(at, end, flags);
    if (field == kMajorFaultsField) std::from_chars(at, end, stat.major_faults);
    if (field >= kFirstCpuField && field <= kLastCpuField) {
      uint64_t ticks = 0;
      std::from_chars(at, end, ticks);
      stat.cpu_ticks += ticks;
    }
    if (field == kThreadsField) std::from_chars(at, end, stat.threads);
    if (field == kBeganField) std::from_chars(at, end, stat.began);
    if (field == kPendingSignalsField) std::from_chars(at, end, signals);
    at = std::find(at, end - 1, ' ') + 1;
  }
  stat.is_ending = (signals & (1 << (SIGKILL - 1))) != 0 || (flags & kEndingFlags) != 0;
  return stat;
}

ProcessStat StatOf(pid_t pid) {
  return ReadStat(AT_FDCWD, ("/proc/" + std::to_string(pid) + "/stat").c_str());
}

ProcessStat StatIn(int folder) { return ReadStat(folder, "stat"); }

std::optional<bool> IsInSignalSet(pid_t pid, std::string_view set, int number) {
  std::ifstream status("/proc/" + std::to_string(pid) + "/status");
  uint64_t bits = 0;
  for (std::string word; status >> word;) {
    if (word == set && status >> std::hex >> bits) return (bits >> (number - 1) & 1) != 0;
  }
  return std::nullopt;
}

}  // namespace fanmill
