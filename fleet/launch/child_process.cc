#include "fleet/launch/child_process.h"

#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <deque>
#include <fstream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "fleet/launch/start_program.h"
#include "lib/core/check.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill::fleet {
namespace {

constexpr Duration kLookForExitEvery = Millis(2);

}  // namespace

absl::StatusOr<ChildProcess> ChildProcess::Start(const std::vector<std::string>& argv,
                                                 std::string log) {
  const pid_t parent = getpid();
  const Started started = StartProgram(Pointers(argv).data(), log.c_str(), [parent] {
    setpgid(0, 0);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent) _exit(0);  // it died before the kernel knew
  });
  if (started.error == 0) return ChildProcess(started.pid, std::move(log));
  return absl::UnavailableError(
      absl::StrCat("cannot start ", argv[0], ": ", StartErrorText(started.error)));
}

ChildProcess::ChildProcess(ChildProcess&& other) noexcept
    : pid_(std::exchange(other.pid_, -1)), log_(std::move(other.log_)), status_(other.status_) {}

ChildProcess& ChildProcess::operator=(ChildProcess&& other) noexcept {
  std::swap(pid_, other.pid_);
  std::swap(log_, other.log_);
  std::swap(status_, other.status_);
  return *this;
}

ChildProcess::~ChildProcess() {
  if (pid_ <= 0 || !Running()) return;
  Signal(SIGKILL);
  waitpid(pid_, nullptr, 0);
}

bool ChildProcess::Running() {
  if (status_.has_value()) return false;
  int status = 0;
  if (waitpid(pid_, &status, WNOHANG) == 0) return true;
  status_ = status;
  return false;
}

bool ChildProcess::WaitUntilEnded(Duration timeout) {
  const Instant deadline = After(Now(), timeout);
  while (Running()) {
    if (Now() >= deadline) return false;
    WaitFor(kLookForExitEvery);
  }
  return true;
}

void ChildProcess::Signal(int number) {
  if (Running()) kill(pid_, number);
}

int ChildProcess::exit_code() const {
  FANMILL_CHECK(status_.has_value());
  return WIFEXITED(*status_) ? WEXITSTATUS(*status_) : 128 + WTERMSIG(*status_);
}

std::string LastLines(const std::string& path, size_t lines_max) {
  std::ifstream log(path);
  std::deque<std::string> lines;
  for (std::string line; std::getline(log, line);) {
    lines.push_back(std::move(line));
    if (lines.size() > lines_max) lines.pop_front();
  }
  return absl::StrJoin(lines, "\n");
}

}  // namespace fanmill::fleet
