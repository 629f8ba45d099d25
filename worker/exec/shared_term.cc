#include "worker/exec/shared_term.h"

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <ctime>
#include <fstream>
#include <string>

#include "lib/os/clock.h"
#include "lib/os/scheduler_signals.h"
#include "lib/os/stop_signals.h"
#include "worker/process/variables.h"

namespace fanmill {
namespace {

// The guardian tells the worker to drain. If it does not, the worker goes on.
constexpr Duration kDrainPatience = Seconds(1);
// A task that sends SIGTERM to its parent would otherwise run again for ever.
constexpr uint32_t kVoidAttemptsMax = 3;
constexpr Duration kTermPatienceMax = Millis(500);
constexpr Duration kFirstPatienceMin = Millis(25);
constexpr Duration kPatienceAfterTerm = Millis(10);
constexpr Duration kLookForTermEvery = Millis(10);
constexpr size_t kBatchesKnownMax = 64;

void TakeSignal(int number) {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, number);
  const timespec at_once = {};
  sigtimedwait(&set, nullptr, &at_once);
}

// Returns true if the inner guardian has ever received the signal, or if that is unknown. Like the
// tasks, it is outside our process group, so Ctrl-C and other signals to that group miss it.
bool HasReachedGuardian(int number) {
  std::ifstream status("/proc/" + std::to_string(getppid()) + "/status");
  uint64_t pending = 0;
  for (std::string word; status >> word;) {
    if (word == "ShdPnd:" && status >> std::hex >> pending)
      return (pending >> (number - 1) & 1) != 0;
  }
  return true;
}

bool IgnoresInterrupts() {
  const sigset_t stop = StopSignals();
  return sigismember(&stop, SIGINT) == 0;
}

// Some programs, such as java, catch the signal and exit with the code that a shell reports.
bool IsBySharedSignal(const Ending& ending) {
  const int number = ending.signaled ? ending.code : ending.code - 128;
  return number == SIGTERM || std::ranges::count(kSchedulerSignals, number) > 0;
}

}  // namespace

SharedTerm::SharedTerm(const HandlerTools& tools)
    : is_in_job_(FindVariable(tools.environment, "FANMILL_JOB_ID").has_value() ||
                 FindVariable(tools.environment, "SLURM_JOB_ID").has_value()),
      expects_scheduler_(tools.expects_scheduler) {}

void SharedTerm::NoteSignals() {
  sigset_t pending;
  sigpending(&pending);
  // SIGTERM stays pending, because `fanmill run` also looks for it.
  if (sigismember(&pending, SIGTERM) == 1) awaits_drain_ = true;
  if (!expects_scheduler_) return;
  for (const int number : kSchedulerSignals) {
    if (sigismember(&pending, number) != 1 || !HasReachedGuardian(number)) continue;
    TakeSignal(number);
    if (number == SIGUSR1 || (number == SIGINT && IgnoresInterrupts())) {
      taken_ = Now();  // The worker ignores the signal, but its tasks do not.
    } else {
      awaits_drain_ = true;
    }
  }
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
  if (now < attempt.ended + PatienceFor(attempt)) return EndsWithWorker::kNotKnownYet;
  if (runs_.size() > kBatchesKnownMax) runs_.erase(runs_.begin());
  Runs& runs = runs_[attempt.batch];
  runs.sum += attempt.ended - attempt.began;
  ++runs.count;
  return EndsWithWorker::kNo;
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
  return IsBySharedSignal(attempt.ending) ? std::max(patience, kPatienceAfterTerm) : patience;
}

}  // namespace fanmill
