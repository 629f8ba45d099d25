#include "worker/exec/shared_term.h"

#include <signal.h>

#include <algorithm>
#include <ctime>
#include <string>

#include "lib/os/stop_signals.h"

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

void TakeTerm() {
  sigset_t term;
  sigemptyset(&term);
  sigaddset(&term, SIGTERM);
  const timespec at_once = {};
  sigtimedwait(&term, nullptr, &at_once);
}

}  // namespace

SharedTerm::SharedTerm(const HandlerTools& tools)
    : is_in_slurm_(std::ranges::any_of(tools.environment, [](const std::string& entry) {
        return entry.starts_with("SLURM_JOB_ID=");
      })) {}

EndsWithWorker SharedTerm::Judge(const Attempt& attempt, bool worker_drains, Instant now) {
  if (SignalWaits(SIGTERM)) {
    if (worker_drains) return EndsWithWorker::kYes;
    if (now < attempt.ended + kDrainPatience) return EndsWithWorker::kNotKnownYet;
    TakeTerm();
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
// their parents, so a worker in a job waits longer.
Duration SharedTerm::PatienceFor(const Attempt& attempt) const {
  const Duration run = attempt.ended - attempt.began;
  const auto runs = runs_.find(attempt.batch);
  Duration patience = is_in_slurm_ ? 2 * run : run / 50;
  if (run >= 2 * kFirstPatienceMin) patience = std::max(patience, kFirstPatienceMin);
  if (runs != runs_.end()) {
    patience = std::max(run, runs->second.sum / runs->second.count) / (is_in_slurm_ ? 40 : 200);
  }
  patience = std::min(Millis(patience / Millis(1)), kTermPatienceMax);
  // Some programs, such as java, catch the signal and exit with the code that a shell reports.
  const bool is_by_term =
      attempt.ending.code == (attempt.ending.signaled ? SIGTERM : 128 + SIGTERM);
  return is_by_term ? std::max(patience, kPatienceAfterTerm) : patience;
}

}  // namespace fanmill
