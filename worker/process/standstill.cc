#include "worker/process/standstill.h"

#include <poll.h>
#include <signal.h>

#include <algorithm>
#include <vector>

namespace fanmill {
namespace {

using Clock = std::chrono::steady_clock;

}  // namespace

// Pass by pass, since one that runs may have started another since it was looked at.
void Standstill::Begin() {
  const auto give_up = Clock::now() + kStandstillTimeMax;
  while (!Pass() && Clock::now() < give_up) poll(nullptr, 0, 1);
}

// True when there was nobody new, and everybody stood. Parents come first, so that a shell among
// them does not see its children stop, which it would act on.
bool Standstill::Pass() {
  bool all_stand = true;
  WalkKin(root_, [&](const Kin& kin) {
    const ProcessStat stat = StatOf(kin.pid);
    const Named name{kin.pid, stat.began};
    if (stat.IsDead() || stat.IsStopped()) return;
    SignalKin(kin, SIGSTOP);
    // A process that sleeps in the kernel (D) stops before it runs again.
    if (stopped_.insert(name).second || stat.state != 'D') all_stand = false;
  });
  return all_stand;
}

// Children first, for the same reason.
void Standstill::End() {
  std::vector<Kin> kin;
  WalkKin(root_, [&](const Kin& each) { kin.push_back(each); });
  std::reverse(kin.begin(), kin.end());
  for (const Kin& each : kin) {
    if (stopped_.contains({each.pid, StatOf(each.pid).began})) SignalKin(each, SIGCONT);
  }
  stopped_.clear();
}

}  // namespace fanmill
