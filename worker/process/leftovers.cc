#include "worker/process/leftovers.h"

#include <unistd.h>

#include <charconv>
#include <csignal>
#include <string_view>
#include <utility>

#include "lib/os/kin.h"
#include "lib/os/process_stat.h"
#include "worker/process/podman.h"

namespace fanmill {
namespace {

// A thread that has taken its SIGKILL shows nothing until it exits, but its process still does.
bool WasKilled(pid_t pid) { return IsInSignalSet(pid, "ShdPnd:", SIGKILL).value_or(true); }

uint64_t TaskOf(pid_t pid) {
  constexpr std::string_view kName("\0FANMILL_TASK_ID=", 17);
  const std::string entries = '\0' + EnvironmentOf(pid).value_or("");
  const size_t at = entries.find(kName);
  uint64_t task = 0;
  if (at != std::string::npos) {
    std::from_chars(entries.data() + at + kName.size(), entries.data() + entries.size(), task);
  }
  return task;
}

// The rclone of this process serves the remote folders, and its socket has a folder of Fanmill.
bool IsOwnRclone(const Leftover& process) {
  return !process.argv.empty() && process.argv.back().starts_with("--rc-addr=unix://") &&
         process.argv.back().find("/fanmill-remote-") != std::string::npos;
}

}  // namespace

std::vector<Leftover> FindLeftovers(pid_t group) {
  std::vector<Leftover> leftovers;
  WalkKin(getpid(), [&](const Kin& kin) {
    if (kin.parent != getpid() && !IsContainerMonitor(kin.parent)) return;
    if (group != 0 && getpgid(kin.pid) != group) return;
    if (IsPodmanPause(kin.pid) || IsContainerMonitor(kin.pid)) return;
    Leftover leftover{TaskOf(kin.pid), ArgumentsOf(kin.pid)};
    if (IsOwnRclone(leftover)) return;
    // Last, because a process that ends meanwhile may have shown only a part of this.
    const ProcessStat stat = StatOf(kin.pid);
    if (leftover.argv.empty() || stat.is_ending || stat.IsDead() || WasKilled(kin.pid)) return;
    leftovers.push_back(std::move(leftover));
  });
  return leftovers;
}

}  // namespace fanmill
