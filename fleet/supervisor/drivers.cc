#include "fleet/supervisor/drivers.h"

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <vector>

#include "absl/strings/str_cat.h"
#include "fleet/launch/parts.h"
#include "fleet/launch/start_program.h"
#include "lib/journal/crc32c.h"
#include "lib/journal/disk.h"
#include "lib/os/clock.h"
#include "lib/os/file.h"
#include "lib/os/file_lock.h"
#include "lib/os/own_directory.h"
#include "lib/os/subprocess.h"

namespace fanmill::fleet {
namespace {

constexpr Duration kDriverPauseMin = Millis(500);
constexpr Duration kDriverPauseMax = Seconds(300);
constexpr Duration kLookPerRun = Millis(2);  // This bounds the cost of many old runs.
constexpr int kInheritedFilesMax = 1024;

}  // namespace

std::string PipelinesIn(const std::string& state) {
  const std::string local = LocalState(state);
  if (local == state) return state + "/pipelines";
  std::error_code error;
  const std::string real = std::filesystem::weakly_canonical(state + "/pipelines", error);
  return absl::StrCat(local, "/pipelines-", absl::Hex(Crc32c(real)));
}

std::vector<std::string> DriverWords(const std::string& state, const std::string& run) {
  return {OwnFolder() + "/fanmill", kDriverCommand, "--state", state, run};
}

absl::Status StartDriver(const std::string& state, const std::string& run, int lock) {
  const std::vector<std::string> words = DriverWords(state, run);
  const std::string log = run + kDriverLog;
  const Started started = StartProgram(Pointers(words).data(), log.c_str(), [lock] {
    dup2(lock, STDIN_FILENO);
    // The caller's shell may wait for the end of a pipe, or hold a lock of its own.
    for (int fd = STDERR_FILENO + 1; fd < kInheritedFilesMax; ++fd) fcntl(fd, F_SETFD, FD_CLOEXEC);
    if (const pid_t child = fork(); child != 0) _exit(child < 0 ? errno : 0);
    setsid();
  });
  int status = 0;
  if (started.error == 0) waitpid(started.pid, &status, 0);
  const int error = started.error != 0 ? started.error : WEXITSTATUS(status);
  if (error == 0) return absl::OkStatus();
  return absl::UnavailableError("cannot start the pipeline's driver: " + StartErrorText(error));
}

void DriverRestarts::Look(const std::string& state) {
  if (Now() < look_at_) return;
  look_at_ = Now();
  const std::string runs = PipelinesIn(state);
  std::error_code error;
  for (std::filesystem::directory_iterator next(runs, error), end; !error && next != end;
       next.increment(error)) {
    look_at_ += kLookPerRun;
    const std::string run = next->path();
    if (access((run + kDriverBatches).c_str(), F_OK) != 0) {
      restarts_.erase(run);
      continue;
    }
    Restart& last = restarts_[run];
    if (Now() < last.at + last.pause || !CheckOwnDirectory(runs).ok()) continue;
    const FileDescriptor lock(open((run + kDriverLock).c_str(), O_RDWR | O_CLOEXEC));
    if (lock.get() < 0 || !TryLock(lock.get())) continue;
    const bool has_lasted = Now() > last.at + 2 * last.pause + 4 * kDriverPauseMin;
    last = {Now(), has_lasted ? kDriverPauseMin : std::min(2 * last.pause, kDriverPauseMax)};
    StartDriver(state, run, lock.get()).IgnoreError();  // The next look tries again.
  }
}

}  // namespace fanmill::fleet
