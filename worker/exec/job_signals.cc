#include "worker/exec/job_signals.h"

#include <sys/signalfd.h>
#include <unistd.h>

#include <algorithm>

#include "lib/core/check.h"
#include "lib/os/clock.h"
#include "lib/os/kin.h"
#include "lib/os/process_stat.h"

namespace fanmill {
namespace {

constexpr size_t kGroupsKnownMax = 4096;
constexpr Duration kExpectSignalFor = Seconds(5);

bool MayEndBySignal(pid_t pid, int number) {
  const auto handles = [pid](int each) { return IsInSignalSet(pid, "SigCgt:", each) == true; };
  // A process that also handles SIGCONT expects to continue.
  if (number == SIGTSTP) return handles(number) && !handles(SIGCONT);
  if (number == SIGURG || number == SIGWINCH) return handles(number);
  return IsInSignalSet(pid, "SigIgn:", number) == false;
}

// A task that has just ended keeps its verdict from an earlier arrival of the signal.
void FindUntouchedGroups(int number, std::set<pid_t>& untouched) {
  if (untouched.size() > kGroupsKnownMax) untouched.clear();
  const std::set<pid_t> before = untouched;
  std::set<pid_t> touched;
  for (const pid_t task : ChildrenOf(getpid())) {
    bool may_end = MayEndBySignal(task, number);
    WalkKin(task, [&](const Kin& kin) { may_end = may_end || MayEndBySignal(kin.pid, number); });
    const pid_t group = getpgid(task);
    if (may_end || (StatOf(task).IsDead() && !before.contains(group))) touched.insert(group);
    untouched.insert(group);
  }
  for (const pid_t group : touched) untouched.erase(group);
}

}  // namespace

JobSignals::JobSignals(const sigset_t& watched)
    : watched_(watched), arrivals_(signalfd(-1, &watched, SFD_CLOEXEC | SFD_NONBLOCK)) {
  FANMILL_CHECK(arrivals_.get() >= 0);
}

bool JobSignals::Watches(int number) const { return sigismember(&watched_, number) == 1; }

void JobSignals::Receive() {
  for (signalfd_siginfo got; read(arrivals_.get(), &got, sizeof got) == sizeof got;) {
    // A terminal or a broken pipe is no scheduler.
    const bool is_sent = got.ssi_code <= SI_USER && static_cast<pid_t>(got.ssi_pid) != getpid();
    if (is_sent) Expect(static_cast<int>(got.ssi_signo));
  }
}

void JobSignals::Expect(int number) {
  if (!Watches(number)) return;
  FindUntouchedGroups(number, untouched_[number]);
  expected_[number] = {number, Now(), untouched_[number]};
}

// The guardian never takes a signal, so it also confirms each later one with the same number.
std::vector<JobSignal> JobSignals::TakeConfirmed() {
  std::vector<JobSignal> confirmed;
  std::erase_if(expected_, [&confirmed](const auto& entry) {
    const JobSignal& signal = entry.second;
    const bool is_shared = IsInSignalSet(getppid(), "ShdPnd:", signal.number).value_or(true);
    if (is_shared) confirmed.push_back({signal.number, Now(), signal.untouched});
    return is_shared || Now() > signal.at + kExpectSignalFor;
  });
  return confirmed;
}

Instant JobSignals::LastExpected() const {
  Instant last = Instant::min();
  for (const auto& [number, signal] : expected_) last = std::max(last, signal.at);
  return last;
}

}  // namespace fanmill
