// Decides the outcome of a task whose processes have ended, and passes it to the session.
#include <algorithm>
#include <cerrno>
#include <utility>

#include "lib/core/outcome_code.h"
#include "lib/core/retry_on.h"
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

void ExecLoop::OnEnded(uint32_t slot_number, Ending ending) {
  Slot& slot = slots_[slot_number];
  const Instant ended =
      slot.phase == Phase::kTrailing && slot.rest.is_empty ? slot.rest.since : Now();
  timers_.Set(slot_number, kNever);
  watch_output_.Set(slot_number, kNever);
  ReleaseHolder(slot);
  tools_.table.slot(slot_number).Set({});
  if (AwaitsReader(slot_number)) return;
  TaskOutcome outcome = OutcomeOf(slot, ending, ended);
  if (slot.phase == Phase::kStopping) return Hold(slot_number, std::move(outcome));
  LearnFrom(slot, outcome);
  const TaskToRun& task = slot.work.tasks[slot.next];
  if (!tools_.host.empty() && slot.maker->LacksProgram(task, slot_number, outcome)) {  // R114
    outcome.code = WithHostError(outcome.code, ENOENT);
  }
  // No process of the attempt may use its grant beside the next task. R165
  const bool is_timed_out = slot.phase == Phase::kTimedOut;
  // The tasks of a killed srun are outside the job's process group. R244
  const bool has_left_steps = slot.work.spec->has_job() && slot.rest.note == pb::LEFT_PROCESSES;
  if (slot.work.grant != nullptr &&
      (is_timed_out || has_left_steps || !slot.work.grant->items.empty())) {
    NoteIfLast(outcome);
    return Hold(slot_number, std::move(outcome));
  }
  if (is_timed_out) stops_.AddAttempt(SweepOfAttempt(slot));
  slot.rest = {};
  NoteEnd(slot_number, std::move(outcome), ended);
  Advance(slot_number);
}

TaskOutcome ExecLoop::OutcomeOf(Slot& slot, const Ending& ending, Instant ended) {
  const TaskToRun& task = slot.work.tasks[slot.next];
  TaskOutcome outcome = EndedAs(task, pb::OK, ending.code, ended - slot.began);
  outcome.cpu = slot.usage.cpu;
  outcome.peak_kib = slot.usage.peak_kib;
  if (slot.phase == Phase::kStopping || slot.was_stopped) {
    outcome.status = pb::CANCELLED;
  } else if (slot.phase == Phase::kTimedOut && !slot.used_too_much) {
    outcome.status = pb::TIMED_OUT;
  } else if (ending.signaled) {
    outcome.status = pb::SIGNALLED;
  } else {
    if (!slot.used_too_much && IsOkExit(*slot.work.spec, ending.code)) outcome.code = 0;  // R196
    outcome.status = outcome.code == 0 ? pb::OK : pb::FAILED;
  }
  outcome.note = slot.rest.note;
  if (outcome.note == pb::LEFT_PROCESSES) outcome.err_tail = "\n";  // That note is no error line.
  if (slot.capture) {
    TakeOutput(slot, outcome);
  } else {
    outcome.err = slot.rest.text;
  }
  return outcome;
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
    slot.tally->AddOk(slot.work.tasks[slot.next], outcome, ended);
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
  BecomeIdle(slot_number);
  tools_.answers.Put(std::move(told));
}

void ExecLoop::TellEnds() {
  tell_at_ = kNever;
  for (Slot& slot : slots_) {
    if (slot.tally.has_value() && !slot.tally->empty()) slot.tally->Tell(false);
  }
}

void ExecLoop::BecomeIdle(uint32_t slot_number) {
  Slot& slot = slots_[slot_number];
  slot.phase = Phase::kIdle;
  slot.work = {};
  slot.next = 0;
  slot.tally.reset();
  slot.maker.reset();
  slot.rest = {};
}

}  // namespace fanmill
