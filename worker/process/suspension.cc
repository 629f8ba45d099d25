#include "worker/process/suspension.h"

#include <sys/wait.h>

#include <utility>

#include "lib/os/clock.h"

namespace fanmill {
namespace {

constexpr Duration kVentilatorPatience = Seconds(10);  // Tasks also run without a ventilator.
constexpr int kLookAtTasksEveryMs = 5;

}  // namespace

// If the scheduler signals every process, the guardian sees only the end of the suspension. The
// scheduler then continues the tasks in any order, so each call stops them again.
void SuspensionWatch::Tick() {
  if (suspension_ == nullptr) return;
  siginfo_t change{};
  waitid(P_PID, static_cast<id_t>(child_), &change, WSTOPPED | WCONTINUED | WNOHANG);
  const Instant now = Now();
  if (change.si_pid != 0) {
    is_child_stopped_ = change.si_code == CLD_STOPPED;
    changed_ = now;
  } else if (!are_tasks_stopped_) {
    return;
  }
  if (is_child_stopped_ ||
      (MayBeRescheduled(suspension_, now) && now < changed_ + kVentilatorPatience)) {
    if (!std::exchange(are_tasks_stopped_, true)) {
      suspension_->began = now;
      suspension_->ended = kNever;
    }
    standstill_.Begin();
  } else if (std::exchange(are_tasks_stopped_, false)) {
    suspension_->ended = now;
    standstill_.End();
  }
}

int SuspensionWatch::WaitMillis() const {
  return are_tasks_stopped_ && !is_child_stopped_ ? kLookAtTasksEveryMs : -1;
}

}  // namespace fanmill
