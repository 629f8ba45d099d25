#include "worker/exec/exec_slot.h"

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/gang.h"
#include "lib/core/notes.h"
#include "lib/core/outcome_code.h"
#include "lib/core/retry_on.h"
#include "lib/details/error_line.h"
#include "worker/exec/grant.h"

namespace fanmill {
namespace {

// After a task with more output, the loop reads that of the next one from its start. That task
// would otherwise stand still: a pipe holds 64 KiB, and 8 if its user has many.
constexpr uint64_t kMuchBytes = 4 << 10;

// Returns why a part of the output is lost, or "" if none is.
std::string LossText(const HandlerTools& tools, const Capture::Output& output) {
  const std::string& why =
      output.out.trouble().empty() ? output.err.trouble() : output.out.trouble();
  if (why.empty()) return "";
  const bool is_run = tools.host.empty();
  return absl::StrCat(is_run ? "fanmill" : tools.host, ": cannot store the task's output in ",
                      tools.spill_dir, ": ", why,
                      "; free some space there, or choose another directory with ",
                      is_run ? "--state" : "--spill-dir", "\n");
}

void TakeOutput(const HandlerTools& tools, ExecSlot& slot, TaskOutcome& outcome) {
  slot.capture->Finish();
  Capture::Output output = slot.capture->Take();
  slot.wrote_much = output.out.size() > kMuchBytes || output.err.size() > kMuchBytes;
  const std::string loss = LossText(tools, output);
  if (!loss.empty() && (outcome.status == pb::OK || outcome.status == pb::FAILED)) {  // R147
    outcome.status = pb::FAILED;
    outcome.code = WithHostError(outcome.code == 0 ? kOutputLostCode : outcome.code,
                                 tools.host.empty() ? 0 : ENOSPC);
    output.err.KeepEnd(kErrorTailBytes);  // the note needs room, and the disk has none
  }
  const auto tail = [&err = output.err] {
    const uint64_t size = std::min<uint64_t>(err.size(), kErrorTailBytes);
    return err.Read(err.size() - size, size).value_or("");
  };
  if (outcome.note == pb::LEFT_PROCESSES) outcome.err_tail += tail() + loss;
  if (outcome.note == pb::OVER_MEMORY || outcome.note == pb::STOPPED_PART ||
      (outcome.note == pb::LEFT_PROCESSES && loss.empty())) {
    output.err.AddLastLine(loss + slot.rest.text, tools.output_bytes_max, tools.spill_dir);
  } else {
    output.err.AddNote(slot.rest.text + loss, tools.output_bytes_max);
  }
  if (outcome.status != pb::OK && output.err.spilled() && outcome.err_tail.empty()) {  // R141
    outcome.err_tail = tail();
  }
  outcome.out_spill = tools.spills.Keep(std::move(output.out), outcome.out);
  outcome.err_spill = tools.spills.Keep(std::move(output.err), outcome.err);
}

// Few scripts check the exit code of each command, and a bare `wait` returns 0. R282
void FailIfRefused(const JobAttempt& job, TaskOutcome& outcome) {
  const std::optional<std::string> refusal =
      outcome.status == pb::OK ? job.Refusal() : std::nullopt;
  if (!refusal.has_value()) return;
  outcome.status = pb::FAILED;
  outcome.code = 1;
  outcome.note = pb::NO_NOTE;
  outcome.err_tail.clear();
  AddNote("fanmill: the job has failed, because a command in it was refused: " + *refusal, outcome);
}

}  // namespace

SharedTerm::Attempt ExecSlot::Attempt() const {
  return {work.batch, task().task, task().attempt, began, rest.since, rest.first};
}

bool ExecSlot::ReleasePart(uint64_t chunk) {
  if (phase != Phase::kWaiting || !AwaitsPartners() || task().chunk != chunk) return false;
  part = Part::kReleased;
  return true;
}

// The steps of a stopped job, or the program below a script, may still be saving their state.
bool ExecSlot::SparesRest() const {
  return phase == Phase::kRunning ? work.spec->grace_us() > 0
                                  : work.spec->has_job() || work.spec->files().has_checkpoints();
}

// Slurm kills the background processes of a job when its script ends, however long its grace is.
Duration ExecSlot::PatienceForRest() const {
  const Duration grace = GraceOf(*work.spec);
  return work.spec->has_job() ? std::min(grace, Seconds(1)) : grace;
}

// No process of the attempt may use its grant beside the next task. The processes of steps are
// outside the job's process group.
bool ExecSlot::AwaitsSweep() const {
  if (work.place != nullptr) return true;  // Ranks and launchers have groups of their own. R286
  if (work.grant == nullptr) return false;
  const bool has_left_steps =
      job.has_value() && (rest.note == pb::LEFT_PROCESSES || job->HasStartedSteps());
  return phase == Phase::kTimedOut || has_left_steps || !work.grant->items.empty();
}

void ExecSlot::LogStop(JobAttempt::Stop cause) {
  if (job.has_value()) job->LogStop(cause);
}

void ExecSlot::EndOverMemory() {
  rest.text = MemoryNote(*work.grant);
  rest.note = pb::OVER_MEMORY;
  rest.first.signaled = true;
  rest.first.code = SIGKILL;
}

void ExecSlot::KillRest() const {
  if (IsLeftOf(rest.first.group)) kill(-rest.first.group, SIGKILL);
}

void ExecSlot::ReleaseHolder() {
  if (holder != nullptr) usage.RaiseTo({Duration{0}, holder->peak_kib()});
  holder.reset();
}

Sweep ExecSlot::TakeSweep() {
  Sweep sweep(AttemptMark(work.batch, task()));
  sweep.Add(std::exchange(kin, {}));
  return sweep;
}

TaskOutcome ExecSlot::TakeOutcome(const HandlerTools& tools, Instant ended) {
  const Ending& ending = rest.first;
  TaskOutcome outcome = EndedAs(task(), pb::OK, ending.code, ended - began);
  outcome.cpu = usage.cpu;
  outcome.peak_kib = usage.peak_kib;
  outcome.stopped = std::exchange(stopped, kNever);
  // A shell reports the signal that has ended its last command as a code above 128.
  outcome.was_killed = ending.signaled || used_too_much ||
                       (ending.code > 128 && outcome.stopped == kNever && !was_stopped);
  if (phase == Phase::kStopping || was_stopped) {
    outcome.status = pb::CANCELLED;
  } else if (part == Part::kStopped) {
    outcome.status = pb::SIGNALLED;
    if (!ending.signaled) outcome.code = SIGTERM;
    rest.note = pb::STOPPED_PART;
    rest.text = std::string(kStoppedPartLine) + "\n";
  } else if (phase == Phase::kTimedOut && !used_too_much) {
    outcome.status = pb::TIMED_OUT;
  } else if (ending.signaled) {
    outcome.status = pb::SIGNALLED;
  } else {
    if (!used_too_much && IsOkExit(*work.spec, ending.code)) outcome.code = 0;  // R196
    outcome.status = outcome.code == 0 ? pb::OK : pb::FAILED;
  }
  outcome.note = rest.note;
  if (outcome.note == pb::LEFT_PROCESSES) outcome.err_tail = "\n";  // That note is no error line.
  if (capture) {
    TakeOutput(tools, *this, outcome);
  } else {
    outcome.err = rest.text;
  }
  if (job.has_value()) FailIfRefused(*job, outcome);
  if (job.has_value() && outcome.status == pb::FAILED) job->ExplainRefusal(work.spec->owner());
  return outcome;
}

void ExecSlot::BecomeIdle() {
  phase = Phase::kIdle;
  part = Part::kHeld;
  is_stop_awaited = false;
  work = {};
  next = 0;
  tally.reset();
  maker.reset();
  job.reset();
  rest = {};
}

}  // namespace fanmill
