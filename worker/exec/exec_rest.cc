// What a task still runs when its first process has ended. `exec > >(tee log)` in a script, or
// `> >(gzip > file)`, leaves somebody who has yet to read the end of it all. So what is left in the
// task's process group may end by itself, within the grace; then it is killed, and the task says
// so. The timeout is that of the first process.
#include <signal.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "lib/os/clock.h"
#include "worker/exec/exec_loop.h"
#include "worker/exec/leftover_text.h"

namespace fanmill {
namespace {

// Nobody tells when the last of them ends, and most do at once.
constexpr Duration kLookAgainMin = Millis(1);
constexpr Duration kLookAgainMax = Millis(50);
constexpr Duration kLookForStepsEvery = Millis(250);

std::string NoteOf(const std::vector<Leftover>& killed) {
  return absl::StrCat(
      "fanmill: this task left processes in the background, which were killed after --grace",
      killed.empty() ? "" : ": ", CommandsOf(killed),
      ". Let the task wait for them; setsid keeps them only until fanmill run, or "
      "the worker, ends\n");
}

}  // namespace

bool ExecLoop::ReapIfEnded(uint32_t slot_number) {
  Slot& slot = slots_[slot_number];
  if (slot.child.pid < 0) return false;  // an event older than the child's end
  const bool runs = slot.phase == Phase::kRunning;
  const bool spares_rest = slot.SparesRest();
  const std::optional<Ending> ending = Reap(slot.child, spares_rest);
  if (!ending.has_value()) return false;
  slot.usage = usage_.End(slot_number, ending->usage);
  const bool trails = spares_rest && IsLeftOf(ending->group);
  const Instant now = CheckedNow();
  slot.rest = {*ending, now, now, ""};
  // The task may have ended by itself just before the kill. A job's script outlives it. R166
  const bool was_killed = ending->signaled && ending->code == SIGKILL;
  if (slot.used_too_much && (was_killed || slot.job.has_value())) slot.EndOverMemory();
  slot.ReleaseHolder();
  if (trails) {  // The id of a group names no other process while the group has members.
    slot.holder = holders_.Add(slot_number, {.pid = ending->group, .group = ending->group},
                               slot.work.grant, GrantHolder::kCommand);
  }
  if (!trails && !(runs && AwaitsStop(slot, now))) {
    OnEnded(slot_number);
  } else if (!runs) {
    LookAtStoppedRest(slot_number);
  } else {
    slot.phase = Phase::kTrailing;
    slot.rest.is_empty = !trails;
    watch_output_.Set(slot_number, kNever);
    if (slot.capture) WatchOutput(slot_number);
    LookAtRest(slot_number);
  }
  return true;
}

void ExecLoop::KillRestForMemory(uint32_t slot_number) {  // R166
  Slot& slot = slots_[slot_number];
  slot.LogStop(JobAttempt::Stop::kMemory);
  slot.KillRest();
  slot.EndOverMemory();
  OnEnded(slot_number);
}

void ExecLoop::LookAtRest(uint32_t slot_number) {
  Slot& slot = slots_[slot_number];
  const Instant now = CheckedNow();
  const bool can_write = tools_.lines == nullptr || tools_.lines->HasRoom();
  const Duration trailed = now - slot.rest.grace_began;
  if (!can_write) slot.rest.grace_began = now;  // and is not late
  const Instant end = After(slot.rest.grace_began, slot.PatienceForRest());
  const pid_t group = slot.rest.first.group;
  const Duration wait =
      can_write ? std::clamp(trailed, kLookAgainMin, kLookAgainMax) : kLookAgainMax;
  if (now < end && IsLeftOf(group)) {
    return timers_.Set(slot_number, std::min(After(now, wait), end));
  }
  if (slot.job.has_value() && IsLeftOf(group) &&
      slot.job->AwaitsSteps(group, trailed, GraceOf(*slot.work.spec))) {  // R282
    return timers_.Set(slot_number, After(now, kLookForStepsEvery));
  }
  if (AwaitsStop(slot, now)) {
    return timers_.Set(slot_number, shared_term_.NextLook(slot.Attempt(), now));
  }
  if (GraceOf(*slot.work.spec) > Duration{0} && IsLeftOf(group)) {
    slot.rest.text = NoteOf(FindLeftovers(group));
    slot.rest.note = pb::LEFT_PROCESSES;
    slot.KillRest();
  }
  OnEnded(slot_number);
}

void ExecLoop::LookAtStoppedRest(uint32_t slot_number) {
  const Slot& slot = slots_[slot_number];
  const Instant now = CheckedNow();
  const Instant end = After(slot.limits_began, slot.killed_after);
  if (now < end && IsLeftOf(slot.rest.first.group)) {
    const Duration wait = std::clamp(now - slot.rest.since, kLookAgainMin, kLookAgainMax);
    return timers_.Set(slot_number, std::min(After(now, wait), end));
  }
  slot.KillRest();
  OnEnded(slot_number);
}

// Notes whether the task that has ended received a signal together with its worker. Returns true
// if it is too early to know.
bool ExecLoop::AwaitsStop(Slot& slot, Instant now) {  // R66
  const EndsWithWorker verdict =
      shared_term_.Judge(slot.Attempt(), closed_ || slot.is_stop_awaited, now);
  slot.was_stopped = verdict == EndsWithWorker::kYes;
  if (verdict == EndsWithWorker::kTooOften) {
    slot.rest.first.signaled = true;
    slot.rest.first.code = shared_term_.failing_signal();
    slot.rest.text = shared_term_.FailureText();
  }
  return verdict == EndsWithWorker::kNotKnownYet;
}

// Processes that tasks left behind and that died since, adopted by us as their subreaper.
void ExecLoop::ReapAdoptedSometimes() {
  const bool some = ReapAdopted([this](pid_t pid) {
    return tool_slots_.IsParentOf(pid) ||
           std::any_of(slots_.begin(), slots_.end(),
                       [pid](const Slot& slot) { return slot.child.pid == pid; });
  });
  reap_wait_ = some ? kReapAdoptedEvery : std::min(reap_wait_ * 2, kReapAdoptedEveryMax);
  reap_at_ = HasChildren() ? After(Now(), reap_wait_) : kNever;
}

}  // namespace fanmill
