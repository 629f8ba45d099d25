// The rules of the ExecLoop for Slurm jobs. R282
#include <signal.h>

#include "worker/exec/exec_loop.h"

namespace fanmill {

void ExecLoop::LookAtJob(uint32_t slot_number) {
  Slot& slot = slots_[slot_number];
  if (slot.child.pid < 0) return;
  if (slot.phase == Phase::kTimedOut && slot.job.has_value() && slot.job->TakeOwedTerm())
    return SignalGroup(slot.child, SIGTERM);
  if (slot.phase != Phase::kRunning) return;
  if (slot.job->WantsRequeue()) {
    slot.job->LogStop(JobAttempt::Stop::kRequeue);
    slot.phase = Phase::kTimedOut;
    return StopChild(slot_number, false);
  }
  const Instant now = CheckedNow();
  slot.job->SendSignals(slot.child.pid, now - slot.limits_began);
  job_looks_.Set(slot_number, JobAttempt::NextLook(now));
}

void ExecLoop::StopJobForMemory(uint32_t slot_number) {
  Slot& slot = slots_[slot_number];
  slot.LogStop(JobAttempt::Stop::kMemory);
  const Duration delay = slot.job->StopForMemory(slot.child.pid);
  const Instant term = After(CheckedNow(), delay);
  job_looks_.Set(slot_number, term);
  timers_.Set(slot_number, After(term, JobAttempt::kMemoryGrace));
  slot.killed_after = Duration{0};  // No process outlives the script.
}

}  // namespace fanmill
