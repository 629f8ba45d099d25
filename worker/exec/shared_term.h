// SIGTERM may end a task because it went to every process of the worker, as systemd sends it by
// default, and Slurm without cgroups. That is no failure of the task. The task is given back. R66
#ifndef FANMILL_WORKER_EXEC_SHARED_TERM_H_
#define FANMILL_WORKER_EXEC_SHARED_TERM_H_

#include <signal.h>

#include "lib/core/instant.h"
#include "lib/os/stop_signals.h"
#include "worker/process/spawn.h"

namespace fanmill {

// Some programs, such as java, catch the signal and exit with the code that a shell reports for it.
inline bool IsEndByTerm(const Ending& ending) {
  return ending.code == (ending.signaled ? SIGTERM : 128 + SIGTERM);
}

enum class EndsWithWorker { kNo, kYes, kNotKnownYet };

// `waited`: since the process ended.
inline EndsWithWorker JudgeEnding(const Ending& ending, bool worker_drains, Duration waited) {
  // The signal reaches the processes of a worker one after the other.
  constexpr Duration kSignalPatience = Millis(10);
  // Then the guardian tells the worker to drain. If only this process received the signal, nothing
  // does, and the worker goes on.
  constexpr Duration kDrainPatience = Seconds(1);
  if (!IsEndByTerm(ending)) return EndsWithWorker::kNo;
  const bool waits = SignalWaits(SIGTERM);
  if (waits && worker_drains) return EndsWithWorker::kYes;
  return waited < (waits ? kDrainPatience : kSignalPatience) ? EndsWithWorker::kNotKnownYet
                                                             : EndsWithWorker::kNo;
}

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_SHARED_TERM_H_
