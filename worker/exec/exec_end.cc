// Decides the outcome of a task whose processes have ended, and passes it to the session.
#include <algorithm>
#include <cerrno>
#include <utility>

#include "lib/core/outcome_code.h"
#include "lib/os/clock.h"
#include "worker/exec/exec_loop.h"

namespace fanmill {
namespace {

// The end of a task that was not its slot's last may wait so long for others: a word for each would
// cost as much as a short task does.
constexpr Duration kTellEvery = Millis(20);

bool IsPlain(const TaskOutcome& outcome) {
  return outcome.status == pb::OK && outcome.out.empty() && outcome.err.empty() &&
         outcome.out_spill.handle == 0 && outcome.out_spill.dropped == 0 &&
         outcome.err_spill.handle == 0 && outcome.err_spill.dropped == 0;
}

}  // namespace

void ExecLoop::OnEnded(uint32_t slot_number) {
  Slot& slot = slots_[slot_number];
  const Instant ended =
      slot.phase == Phase::kTrailing && slot.rest.is_empty ? slot.rest.since : Now();
  timers_.Set(slot_number, kNever);
  watch_output_.Set(slot_number, kNever);
  job_looks_.Set(slot_number, kNever);
  slot.ReleaseHolder();
  if (slot.job.has_value() && slot.job->WantsRequeue()) {  // R282
    slot.job->LogStop(JobAttempt::Stop::kRequeue);
    slot.was_stopped = true;
  }
  tools_.table.slot(slot_number).Set({});
  if (AwaitsReader(slot_number)) return;
  TaskOutcome outcome = slot.TakeOutcome(tools_, ended);
  if (slot.phase == Phase::kStopping) return Hold(slot_number, std::move(outcome));
  LearnFrom(slot, outcome);
  const TaskToRun& task = slot.task();
  if (!tools_.host.empty() && slot.maker->LacksProgram(task, slot_number, outcome)) {  // R114
    outcome.code = WithHostError(outcome.code, ENOENT);
  }
  if (slot.is_stop_awaited || slot.AwaitsSweep()) {
    NoteIfLast(outcome);
    return Hold(slot_number, std::move(outcome));
  }
  if (slot.phase == Phase::kTimedOut) stops_.AddAttempt(slot.TakeSweep());
  slot.rest = {};
  NoteEnd(slot_number, std::move(outcome), ended);
  Advance(slot_number);
}

void ExecLoop::NoteIfLast(const TaskOutcome& outcome) {
  if (tools_.is_last && outcome.status != pb::CANCELLED) {
    closed_ = tools_.is_last(outcome.status == pb::OK) || closed_;
  }
}

void ExecLoop::NoteEnd(uint32_t slot_number, TaskOutcome outcome, Instant ended) {
  Slot& slot = slots_[slot_number];
  NoteIfLast(outcome);
  if (IsPlain(outcome)) {
    slot.tally->AddOk(slot.task(), outcome, ended);
  } else {
    slot.tally->Add(std::move(outcome), ended);
  }
  slot.phase = Phase::kIdle;
  if (++slot.next < slot.work.tasks.size()) {
    tell_at_ = std::min(tell_at_, After(ended, kTellEvery));
    return;
  }
  TellIdle(slot_number);
}

void ExecLoop::GiveBackRest(uint32_t slot_number) {
  Slot& slot = slots_[slot_number];
  slot.tally->AddCancelled(slot.work, slot.next, Now());
  TellIdle(slot_number);
}

// The slot must look idle before anybody hears that it is.
void ExecLoop::TellIdle(uint32_t slot_number) {
  TasksRan told = slots_[slot_number].tally->Take(true);
  slots_[slot_number].BecomeIdle();
  tools_.answers.Put(std::move(told));
}

void ExecLoop::TellEnds() {
  tell_at_ = kNever;
  for (Slot& slot : slots_) {
    if (slot.tally.has_value() && !slot.tally->empty()) slot.tally->Tell(false);
  }
}

}  // namespace fanmill
