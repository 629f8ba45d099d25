// The time that counts towards no limit: a pause (Ctrl-Z), a suspension, or a delay of the loop.
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "lib/os/clock.h"
#include "worker/exec/exec_loop.h"
#include "worker/process/standstill.h"

namespace fanmill {
namespace {

// Shorter delays count, or else the limits would stand still on a worker that is always busy.
constexpr Duration kUsualDelayMax = Millis(100);

}  // namespace

void ExecLoop::OnPause(Pause& pause) {
  shared_term_.NotePause();
  if (IsResumed()) return;  // this thread was busy for so long that it is over
  const Instant began = Now();
  Standstill standstill(getpid());
  standstill.Begin();
  pause.stands->set_value();
  pollfd wanted{orders_.event_fd(), POLLIN, 0};
  while (!IsResumed()) poll(&wanted, 1, -1);
  skipped_until_ = Now();
  CountNot(skipped_until_ - began, skipped_until_);
  standstill.End();
}

// Takes the Resume out; what else has come waits for its turn.
bool ExecLoop::IsResumed() {
  for (Order& order : orders_.Take()) taken_.push_back(std::move(order));
  const auto resume = std::find_if(taken_.begin(), taken_.end(), [](const Order& order) {
    return std::holds_alternative<Resume>(order);
  });
  if (resume == taken_.end()) return false;
  taken_.erase(resume);
  return true;
}

Instant ExecLoop::CheckedNow() {
  const Instant now = Now();
  SkipSuspension(now);
  if (now > After(expected_, kUsualDelayMax)) ExtendDeadlines(now - expected_, now);
  return now;
}

void ExecLoop::SkipSuspension(Instant now) {  // R220
  if (tools_.suspension == nullptr) return;
  const Instant end = std::min(now, tools_.suspension->ended.load());
  const Instant begin =
      std::max(std::exchange(skipped_until_, now), tools_.suspension->began.load());
  if (begin < end) CountNot(end - begin, now);
}

void ExecLoop::CountNot(Duration pause, Instant now) {
  for (Slot& slot : slots_) {
    if (slot.phase == Phase::kIdle || slot.phase == Phase::kStopped) continue;
    slot.began = std::min(slot.began + pause, now);
    slot.rest.since = std::min(slot.rest.since + pause, now);
  }
  shared_term_.Postpone(pause);
  tool_slots_.SkipRunTime(pause, now);
  ExtendDeadlines(pause, now);
}

void ExecLoop::ExtendDeadlines(Duration delay, Instant now) {
  expected_ = After(expected_, delay);
  for (Slot& slot : slots_) {
    slot.limits_began = std::min(slot.limits_began + delay, now);
    slot.rest.grace_began = std::min(slot.rest.grace_began + delay, now);
  }
  timers_.Postpone(delay);
  job_looks_.Postpone(delay);
  tool_slots_.ExtendDeadlines(delay);
  stops_.ExtendDeadlines(delay);
}

}  // namespace fanmill
