#include "lib/net/file_room.h"

#include <spdlog/spdlog.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "lib/net/trace.h"
#include "lib/os/clock.h"
#include "lib/os/file.h"
#include "lib/os/process.h"

namespace fanmill {
namespace {

// The reserve is below a fifth of the limit, so `fanmill doctor` warns before the first refusal.
constexpr uint64_t kFilesPerReservedFile = 6;
constexpr uint64_t kFileReserveMax = 64;
constexpr Duration kLogFullEvery = Seconds(60);
constexpr Duration kAcceptPause = Millis(10);

std::atomic<bool> has_file_reserve{false};

// prlimit(1) can change it at any time.
uint64_t CurrentFileLimit() {
  rlimit limit = {};
  getrlimit(RLIMIT_NOFILE, &limit);
  return limit.rlim_cur;
}

// A new descriptor has the lowest free number, so all those below it are in use.
bool IsInReserve(int fd) {
  if (!has_file_reserve) return false;
  const uint64_t limit = CurrentFileLimit();
  return std::cmp_greater_equal(fd,
                                limit - std::min(kFileReserveMax, limit / kFilesPerReservedFile));
}

void LogFull(bool is_of_system) {
  static std::atomic<Instant> next{Instant()};
  if (Now() < next.load()) return;
  next = Now() + kLogFullEvery;
  const std::string why = is_of_system
                              ? "the system has no free file; raise fs.file-max with sysctl"
                              : absl::StrCat("this process is near its limit of ",
                                             CurrentFileLimit(), " open files; ", kFullCure);
  spdlog::error("event=files_limit text={}", Quoted("refusing new connections, because " + why));
}

}  // namespace

absl::Status RequireFileLimit(uint64_t needed) {
  if (CurrentFileLimit() >= needed || RaiseFileLimit() >= needed) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      absl::StrCat("the limit of ", CurrentFileLimit(),
                   " open files is too low; raise the hard limit (ulimit -Hn) to 1024 or more"));
}

absl::Status CheckFreeFiles(int count) {
  std::vector<FileDescriptor> taken(count);
  for (FileDescriptor& each : taken) {
    each = FileDescriptor(eventfd(0, EFD_CLOEXEC));
    if (each.get() >= 0 && !IsInReserve(each.get())) continue;
    return absl::UnavailableError(
        absl::StrCat("too many open files for another connection; raise this process's limit of ",
                     CurrentFileLimit(), " (ulimit -n)"));
  }
  return absl::OkStatus();
}

void ReserveFiles() { has_file_reserve = true; }

int AcceptIfRoom(int listener, sockaddr* peer, socklen_t* size, int flags) {
  const int fd = static_cast<int>(syscall(SYS_accept4, listener, peer, size, flags));
  const bool is_full = fd >= 0 ? IsInReserve(fd) : errno == EMFILE || errno == ENFILE;
  if (!is_full) return fd;
  LogFull(fd < 0 && errno == ENFILE);
  if (fd >= 0) {
    SendFullMark(fd);
    close(fd);
  } else {
    WaitFor(kAcceptPause);  // The listener stays readable.
  }
  errno = EAGAIN;
  return -1;
}

void SendFullMark(int connection) {
  send(connection, kFullMark.data(), kFullMark.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
}

}  // namespace fanmill
