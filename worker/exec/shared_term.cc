#include "worker/exec/shared_term.h"

#include <signal.h>

#include <algorithm>
#include <cstring>
#include <ctime>
#include <string>

#include "lib/os/clock.h"
#include "lib/os/scheduler_signals.h"
#include "worker/process/slurm_step.h"

namespace fanmill {
namespace {

// The guardian tells the worker to drain. If it does not, the worker goes on.
constexpr Duration kDrainPatience = Seconds(1);
// A task that signals its parent or its job would otherwise run again for ever.
constexpr uint32_t kVoidAttemptsMax = 3;
constexpr Duration kTermPatienceMax = Millis(500);
constexpr Duration kFirstPatienceMin = Millis(25);
constexpr Duration kPatienceAfterTerm = Millis(10);
constexpr Duration kLookForTermEvery = Millis(10);
constexpr size_t kBatchesKnownMax = 64;
constexpr size_t kVoidedTasksMax = 65536;

void TakeSignal(int number) {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, number);
  const timespec at_once = {};
  sigtimedwait(&set, nullptr, &at_once);
}

}  // namespace

SharedTerm::SharedTerm(const HandlerTools& tools)
    : is_in_job_(IsInJob(tools.environment)), job_signals_(tools.job_signals) {}

void SharedTerm::NoteSignals() {
  static constexpr sigset_t kNone = {};
  sigset_t pending = {};
  sigpending(&pending);
  // SIGTERM stays pending, because `fanmill run` also looks for it.
  if (sigismember(&pending, SIGTERM) == 1) awaits_drain_ = true;
  if (std::memcmp(&pending, &kNone, sizeof pending) != 0) job_signals_.Receive();
  for (const JobSignal& signal : job_signals_.TakeConfirmed()) {
    if (const sigset_t end = EndOfJobSignals(); sigismember(&end, signal.number) == 1) {
      awaits_drain_ = true;
    } else {
      ignored_[signal.number] = signal;
    }
  }
  look_at_ = job_signals_.LastExpected() == Instant::min() ? kNever : Now() + kLookForTermEvery;
}

void SharedTerm::NotePause() {
  job_signals_.Expect(SIGTSTP);
  NoteSignals();
}

void SharedTerm::Postpone(Duration pause) {
  taken_ = std::min(taken_ + pause, Now());
  for (auto& [number, signal] : ignored_) signal.at = std::min(signal.at + pause, Now());
}

EndsWithWorker SharedTerm::Judge(const Attempt& attempt, bool worker_drains, Instant now) {
  NoteSignals();
  if (awaits_drain_) {
    if (worker_drains) return EndsWithWorker::kYes;
    if (now < attempt.ended + kDrainPatience) return EndsWithWorker::kNotKnownYet;
    TakeSignal(SIGTERM);
    awaits_drain_ = false;
    taken_ = now;
  }
  if (attempt.began < taken_ && attempt.number <= kVoidAttemptsMax) return EndsWithWorker::kYes;
  if (const EndsWithWorker verdict = JudgeIgnored(attempt); verdict != EndsWithWorker::kNo)
    return verdict;
  const bool awaits_guardian =
      is_in_job_ && now < std::min(job_signals_.LastExpected(), attempt.ended) + kTermPatienceMax;
  if (awaits_guardian || now < attempt.ended + PatienceFor(attempt))
    return EndsWithWorker::kNotKnownYet;
  if (runs_.size() > kBatchesKnownMax) runs_.erase(runs_.begin());
  Runs& runs = runs_[attempt.batch];
  runs.sum += attempt.ended - attempt.began;
  ++runs.count;
  return EndsWithWorker::kNo;
}

// A process may handle a signal and end before the worker looks, so `untouched` is no proof. It
// therefore counts only at a suspension, and where the task could otherwise fail.
EndsWithWorker SharedTerm::JudgeIgnored(const Attempt& attempt) {
  const bool is_late = attempt.number > kVoidAttemptsMax;
  for (const auto& [number, signal] : ignored_) {
    if (attempt.began >= signal.at) continue;
    if ((number == SIGTSTP || is_late) && signal.untouched.contains(attempt.ending.group)) continue;
    if (voided_.size() > kVoidedTasksMax) voided_.erase(voided_.begin());
    const auto first = voided_.try_emplace({attempt.batch, attempt.task}, attempt.number).first;
    if (!is_late || first->second == attempt.number) return EndsWithWorker::kYes;
    failing_signal_ = number;
    return EndsWithWorker::kTooOften;
  }
  return EndsWithWorker::kNo;
}

std::string SharedTerm::FailureText() const {
  return "fanmill: signal " + std::to_string(failing_signal_) +
         " reached all processes of the worker, so this task may be incomplete. A signal also hit "
         "an earlier attempt. Stop these signals, or let the task ignore them\n";
}

Instant SharedTerm::NextLook(const Attempt& attempt, Instant now) const {
  const Instant due = attempt.ended + PatienceFor(attempt);
  return now < due ? std::min(due, now + kLookForTermEvery) : now + kLookForTermEvery;
}

// The slot is idle meanwhile, so the patience is a small part of the batch's usual run time. A
// signalled attempt ends early, and its own run time says little. Slurm signals children before
// their parents, and other schedulers may, so a worker in a job waits longer.
Duration SharedTerm::PatienceFor(const Attempt& attempt) const {
  const Duration run = attempt.ended - attempt.began;
  const auto runs = runs_.find(attempt.batch);
  Duration patience = is_in_job_ ? 2 * run : run / 50;
  if (run >= 2 * kFirstPatienceMin) patience = std::max(patience, kFirstPatienceMin);
  if (runs != runs_.end()) {
    patience = std::max(run, runs->second.sum / runs->second.count) / (is_in_job_ ? 40 : 200);
  }
  patience = std::min(Millis(patience / Millis(1)), kTermPatienceMax);
  // Some programs, such as java, catch the signal and exit with the code that a shell reports.
  const int number = attempt.ending.signaled ? attempt.ending.code : attempt.ending.code - 128;
  return number == SIGTERM || job_signals_.Watches(number) ? std::max(patience, kPatienceAfterTerm)
                                                           : patience;
}

}  // namespace fanmill
