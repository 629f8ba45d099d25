// How what runs is stopped: by a timeout, or by a cancel.
#include <signal.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "lib/os/clock.h"
#include "spdlog/spdlog.h"
#include "worker/exec/exec_loop.h"

namespace fanmill {
namespace {

void WarnOfLeftBehind(uint32_t batch, int left) {
  spdlog::warn(
      "event=cannot_kill batch={} processes={} reason=\"they belong to another user or hang in "
      "the kernel\"",
      batch, left);
}

}  // namespace

void ExecLoop::OnStop(const StopTasks& stop) {
  stops_.AddBatch(stop.batch);
  tool_slots_.Stop(stop);
  for (uint32_t i = 0; i < slots_.size(); ++i) {
    if (Concerns(stop, slots_[i].work.batch)) StopSlot(i, stop.now);
  }
}

void ExecLoop::OnClear(const ClearSlot& clear) {  // R154, R155
  Slot& slot = slots_[clear.slot];
  if (slot.phase == Phase::kWaiting) {
    timers_.Set(clear.slot, kNever);
    return GiveBackRest(clear.slot);
  }
  if (!slot.Runs()) return;
  slot.tally->GiveBackAfter(slot.next, slot.work, slot.began);
  if (clear.stop.Contains(slot.task().index)) StopSlot(clear.slot, false);
}

void ExecLoop::StopSlot(uint32_t slot_number, bool now) {
  Slot& slot = slots_[slot_number];
  slot.is_stop_awaited = slot.Runs();
  if (slot.phase == Phase::kRunning) ReapIfEnded(slot_number);
  switch (slot.phase) {
    case Phase::kIdle:
    case Phase::kStopped:
    case Phase::kSweeping:
      break;
    case Phase::kWaiting:
      timers_.Set(slot_number, kNever);
      Hold(slot_number, NeverBegun(slot.task()));
      break;
    case Phase::kRunning:
      slot.LogStop(JobAttempt::Stop::kCancel);
      slot.phase = Phase::kStopping;
      StopChild(slot_number, now);
      break;
    case Phase::kTrailing:
      if (slot.rest.is_empty || !IsLeftOf(slot.rest.first.group)) break;  // LookAtRest ends it.
      slot.phase = Phase::kStopping;  // Its output may be cut off, so it counts as running.
      slot.KillRest();
      OnEnded(slot_number);
      break;
    case Phase::kUnread:
      if (stops_.SweepOf(0) != nullptr) EndUnread(slot_number);
      break;
    case Phase::kTimedOut:  // has its TERM already
    case Phase::kStopping:
      slot.phase = Phase::kStopping;
      if (now) StopChild(slot_number, true);
      break;
  }
}

void ExecLoop::OnStopAttempt(const StopAttempt& stop) {  // R149
  tool_slots_.StopOne(stop);
  Slot& slot = slots_[stop.slot];
  if (slot.phase == Phase::kRunning) ReapIfEnded(stop.slot);
  const bool is_waiting_part = slot.phase == Phase::kWaiting && slot.work.place != nullptr;
  if (slot.phase != Phase::kRunning && !is_waiting_part) return;
  const TaskToRun& task = slot.task();
  if (task.chunk != stop.chunk || task.index != stop.index) return;
  if (is_waiting_part) return OnClear({stop.slot});
  if (stop.is_of_failed_gang) {  // R286
    slot.part = Slot::Part::kStopped;
  } else {
    spdlog::warn("event=copy_stopped batch={} task={} reason=\"the task was started again\"",
                 slot.work.batch, task.number);
    slot.was_stopped = true;
  }
  slot.phase = Phase::kTimedOut;
  StopChild(stop.slot, MayBeRescheduled(tools_.suspension, Now()));
}

// Stops the processes that use too much memory, and the idle tools whose resources are needed.
void ExecLoop::StopGrantHolders() {  // R165, R166
  while (const std::optional<uint32_t> slot_number = holders_.TakeSlotToStop()) {
    tool_slots_.AdvanceIfUsed(*slot_number);
    Slot& slot = slots_[*slot_number];
    if (slot.holder == nullptr || !slot.holder->UsesTooMuch()) continue;
    if (slot.phase == Phase::kTrailing) {
      KillRestForMemory(*slot_number);
      continue;
    }
    if (slot.phase == Phase::kRunning) {
      slot.phase = Phase::kTimedOut;
      slot.used_too_much = true;
      if (slot.job.has_value()) {
        StopJobForMemory(*slot_number);
        continue;
      }
    }
    StopChild(*slot_number, true);
  }
}

// TERM, and KILL after the grace; the latter at once when there is none. A stopped process (Ctrl-Z)
// must be continued to hear the TERM.
void ExecLoop::StopChild(uint32_t slot_number, bool now) {
  Slot& slot = slots_[slot_number];
  const Duration grace = now ? Duration{0} : GraceOf(*slot.work.spec);
  const Instant stopped = CheckedNow();
  slot.stopped = std::min(slot.stopped, stopped);
  slot.killed_after = stopped - slot.limits_began + grace;
  if (slot.child.pid < 0) return LookAtStoppedRest(slot_number);
  // While their parents live and tell of them. Where all is stopped, every descendant is ended.
  if (stops_.SweepOf(0) == nullptr) slot.kin.AddDescendants(slot.child.pid);
  if (grace == Duration{0}) {
    timers_.Set(slot_number, kNever);
    SignalGroup(slot.child, SIGKILL);
    return;
  }
  SignalGroup(slot.child, SIGTERM);
  SignalGroup(slot.child, SIGCONT);
  timers_.Set(slot_number, After(stopped, grace));
}

void ExecLoop::Hold(uint32_t slot_number, TaskOutcome outcome) {
  Slot& slot = slots_[slot_number];
  const Instant now = Now();
  slot.tally->Add(std::move(outcome), now);
  slot.tally->AddCancelled(slot.work, slot.next + 1, now);
  slot.answer = slot.tally->Take(true);
  if (Sweep* const sweep = stops_.SweepOf(slot.work.batch)) {
    slot.phase = Phase::kStopped;
    sweep->Add(std::exchange(slot.kin, {}));
  } else {  // R154
    slot.phase = Phase::kSweeping;
    stops_.AddAttempt(slot.TakeSweep(), slot_number);
  }
}

// For all batches, every child must have ended first: killing all descendants takes in the
// statuses of those it finds.
bool ExecLoop::NothingRuns(uint32_t batch) const {
  if (tool_slots_.Has(batch)) return false;
  return std::none_of(slots_.begin(), slots_.end(), [batch](const Slot& slot) {
    const bool ends = (slot.is_stop_awaited && slot.Runs()) || slot.phase == Phase::kSweeping;
    return batch == 0 ? ends || slot.child.pid > 0 : ends && slot.work.batch == batch;
  });
}

void ExecLoop::GoOnWithStops() {
  if (stops_.IsResting()) return;
  const std::vector<TaskStops::SweptSlot> swept = stops_.SweepAttempts();
  if (!swept.empty()) ReapAdoptedSometimes();  // so that not even a zombie is left
  for (const auto& [slot_number, left] : swept) {
    if (left > 0) WarnOfLeftBehind(slots_[slot_number].work.batch, left);
    SendHeldAnswer(slot_number);
  }
  const auto has_ended = [this](uint32_t batch) { return NothingRuns(batch); };
  for (const TaskStops::SweptBatch& batch : stops_.SweepBatches(has_ended)) TellStopped(batch);
}

// Reports only the processes of tasks that had ended before the stop.
void ExecLoop::ReportLeftovers(std::vector<Leftover> leftovers) const {
  for (const Slot& slot : slots_) {
    if (slot.phase != Phase::kStopped) continue;
    const uint64_t stopped = slot.task().number;
    std::erase_if(leftovers, [stopped](const Leftover& each) {
      return each.task == 0 || each.task == stopped;
    });
  }
  if (!leftovers.empty()) tools_.on_leftovers(leftovers);
}

void ExecLoop::TellStopped(const TaskStops::SweptBatch& swept) {
  const uint32_t batch = swept.batch;
  if (swept.left > 0) WarnOfLeftBehind(batch, swept.left);
  for (uint32_t i = 0; i < slots_.size(); ++i) {
    const Slot& slot = slots_[i];
    if (slot.phase == Phase::kStopped && Concerns({batch, true}, slot.work.batch))
      SendHeldAnswer(i);
  }
  const auto left = static_cast<uint32_t>(swept.left + tool_slots_.TakeUnkillable());
  for (int i = 0; i < swept.requests; ++i) tools_.answers.Put(TasksStopped{batch, left});
}

void ExecLoop::SendHeldAnswer(uint32_t slot_number) {
  TasksRan answer = std::exchange(slots_[slot_number].answer, {});
  slots_[slot_number].BecomeIdle();
  tools_.answers.Put(std::move(answer));
}

}  // namespace fanmill
