#include "worker/process/descendants.h"

#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <set>
#include <string>

#include "lib/core/check.h"
#include "lib/os/kin.h"
#include "worker/process/podman.h"

namespace fanmill {
namespace {

using Clock = std::chrono::steady_clock;

// Returns true if the process is going to end.
bool KillKin(const Kin& kin) {
  if (IsPodmanPause(kin.pid)) return false;
  SignalKin(kin, IsContainerMonitor(kin.pid) ? SIGCONT : SIGKILL);
  return true;
}

// Takes in all that are dead now. False when there is no child left at all, dead or alive.
bool ReapDead(const std::function<void(pid_t, int)>& reaped) {
  while (true) {
    int status = 0;
    const pid_t pid = waitpid(-1, &status, WNOHANG | __WALL);
    if (pid == 0) return true;
    if (pid < 0) return errno != ECHILD;
    if (reaped) reaped(pid, status);
  }
}

void WaitAMillisecond() { poll(nullptr, 0, 1); }

enum class Marked { kNo, kYes, kUnclear };

bool HasTag(pid_t pid, uint64_t tag) {
  rlimit limit{};
  if (prlimit(pid, RLIMIT_LOCKS, nullptr, &limit) != 0) return false;
  const uint64_t own = limit.rlim_cur;
  return (own == tag || (own >> 32 << 32) == tag) && !StatOf(pid).HasEnded();
}

// Unclear: alive, and without any environment. It may be in the middle of an exec.
Marked HasMark(pid_t pid, const std::string& mark) {
  if (HasTag(pid, TagOf(mark))) return Marked::kYes;
  const auto environment = EnvironmentOf(pid);
  if (!environment) return Marked::kNo;
  if (environment->empty()) {
    return StatOf(pid).IsDead() ? Marked::kNo : Marked::kUnclear;
  }
  const bool has_mark =
      environment->starts_with(mark) || environment->find('\0' + mark) != std::string::npos;
  return has_mark ? Marked::kYes : Marked::kNo;
}

// How often in a row the unclear are looked at again, a millisecond apart, before they are taken
// for processes that really have no environment.
constexpr int kUnclearLooksMax = 20;

}  // namespace

void BecomeSubreaper() { FANMILL_CHECK(prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) == 0); }

bool HasChildren() {
  siginfo_t dead{};
  return waitid(P_ALL, 0, &dead, WEXITED | WNOHANG | WNOWAIT) == 0;
}

std::vector<pid_t> Descendants(pid_t root) {
  std::vector<pid_t> found;
  WalkKin(root, [&](const Kin& kin) { found.push_back(kin.pid); });
  return found;
}

int KillAllDescendants(const std::function<void(pid_t, int)>& reaped,
                       const std::function<void()>& before, const std::vector<pid_t>& spared) {
  const auto give_up = Clock::now() + kKillTimeMax;
  for (bool first = true; ReapDead(reaped); first = false) {  // without any, /proc need not be read
    if (first && before) before();
    std::set<pid_t> others(spared.begin(), spared.end());
    int killed = 0;
    WalkKin(getpid(), [&](const Kin& kin) {
      if (others.contains(kin.parent)) others.insert(kin.pid);
      if (others.contains(kin.pid)) return;
      if (KillKin(kin)) {
        ++killed;
      } else {
        others.insert(kin.pid);
      }
    });
    if ((killed == 0 && !others.empty()) || Clock::now() > give_up) return killed;
    WaitAMillisecond();
  }
  return 0;
}

uint64_t TagOf(std::string_view mark) {
  const auto half = [](std::string_view text) -> uint64_t {
    return text.empty() ? 0 : std::hash<std::string_view>{}(text) % INT32_MAX + 1;
  };
  const size_t rest = std::min(mark.find('.'), mark.size() - 1) + 1;
  return half(mark.substr(0, rest)) << 32 | half(mark.substr(rest));
}

void HeldProcesses::AddDescendants(pid_t root) {
  WalkKin(root, [this](const Kin& kin) {
    if (processes_.size() >= kHeldMax || IsPodmanPause(kin.pid) || IsContainerMonitor(kin.pid))
      return;
    if (auto held = HeldProcess::IfChildOf(kin.pid, kin.parent)) {
      processes_.push_back(*std::move(held));
    }
  });
}

void HeldProcesses::Add(HeldProcesses other) {
  for (HeldProcess& process : other.processes_) processes_.push_back(std::move(process));
}

int HeldProcesses::KillLiving() {
  std::erase_if(processes_, [](const HeldProcess& process) { return process.HasEnded(); });
  for (const HeldProcess& process : processes_) process.Signal(SIGKILL);
  return static_cast<int>(processes_.size());
}

Sweep::Sweep(std::string mark) : mark_(std::move(mark)) {}

bool Sweep::Pass() {
  if (give_up_ == Clock::time_point()) give_up_ = Clock::now() + kKillTimeMax;
  return (mark_.empty() ? PassAll() : PassMarked()) || Clock::now() > give_up_;
}

void Sweep::Excuse(std::chrono::microseconds pause) {
  if (give_up_ != Clock::time_point()) give_up_ += pause;
}

bool Sweep::PassAll() {
  left_ = 0;
  if (!ReapDead({})) return true;
  int spared = 0;
  WalkKin(getpid(), [&](const Kin& kin) { ++(KillKin(kin) ? left_ : spared); });
  return left_ == 0 && spared > 0;
}

bool Sweep::PassMarked() {
  int unclear = 0;
  left_ = held_.KillLiving();
  if (!HasChildren()) return left_ == 0;  // then /proc need not be read
  WalkKin(getpid(), [&](const Kin& kin) {
    const Marked marked = HasMark(kin.pid, mark_);
    if (marked == Marked::kUnclear) ++unclear;
    if (marked == Marked::kYes && KillKin(kin)) ++left_;
  });
  unclear_looks_ = left_ == 0 && unclear > 0 ? unclear_looks_ + 1 : 0;
  return left_ == 0 && (unclear == 0 || unclear_looks_ > kUnclearLooksMax);
}

bool ReapAdopted(const std::function<bool(pid_t)>& is_task) {
  for (bool some = false;; some = true) {
    siginfo_t dead{};
    if (waitid(P_ALL, 0, &dead, WEXITED | WNOHANG | WNOWAIT) != 0 || dead.si_pid == 0) return some;
    // First in the queue: whoever waits for it comes before us.
    if (is_task(dead.si_pid)) return some;
    waitpid(dead.si_pid, nullptr, WNOHANG);
  }
}

}  // namespace fanmill
