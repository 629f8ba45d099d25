// A SIGTERM may reach every process of a worker: systemd sends it so by default, and so do a host's
// shutdown and Slurm without cgroups. A task that receives it has neither failed nor finished,
// whatever its exit code, so the worker gives it back. R66
#ifndef FANMILL_WORKER_EXEC_SHARED_TERM_H_
#define FANMILL_WORKER_EXEC_SHARED_TERM_H_

#include <signal.h>

#include <algorithm>
#include <cstdint>
#include <ctime>

#include "lib/core/instant.h"
#include "lib/os/stop_signals.h"
#include "worker/process/spawn.h"

namespace fanmill {

// Returns how long after the end of a task the worker's own SIGTERM may still arrive. The signal
// reaches the processes one after the other. The wait costs at most 0.5 % of the task's run time,
// unless SIGTERM has visibly ended the task.
inline Duration TermPatience(const Ending& ending, Duration run) {
  constexpr Duration kAfterTerm = Millis(10);
  constexpr Duration kMax = Millis(250);
  constexpr int64_t kParts = 200;
  // Some programs, such as java, catch the signal and exit with the code that a shell reports.
  const bool is_by_term = ending.code == (ending.signaled ? SIGTERM : 128 + SIGTERM);
  const Duration share = std::min(Millis(run / kParts / Millis(1)), kMax);
  return is_by_term ? std::max(share, kAfterTerm) : share;
}

enum class EndsWithWorker { kNo, kYes, kNotKnownYet };

// Judges the attempts of one worker. The working child blocks SIGTERM, so the signal stays pending.
class SharedTerm {
 public:
  struct Attempt {
    uint32_t number;
    Instant began;
    Instant ended;
    Duration patience;  // see TermPatience
  };

  EndsWithWorker Judge(const Attempt& attempt, bool worker_drains, Instant now) {
    if (SignalWaits(SIGTERM)) {
      if (worker_drains) return EndsWithWorker::kYes;
      if (now < attempt.ended + kDrainPatience) return EndsWithWorker::kNotKnownYet;
      TakeSignal();
      taken_ = now;
    }
    if (attempt.began < taken_ && attempt.number <= kAttemptsMax) return EndsWithWorker::kYes;
    return now < attempt.ended + attempt.patience ? EndsWithWorker::kNotKnownYet
                                                  : EndsWithWorker::kNo;
  }

 private:
  // The guardian tells the worker to drain. If it does not, the worker goes on.
  static constexpr Duration kDrainPatience = Seconds(1);
  // A task that sends SIGTERM to its parent would otherwise run again for ever.
  static constexpr uint32_t kAttemptsMax = 3;

  static void TakeSignal() {
    sigset_t term;
    sigemptyset(&term);
    sigaddset(&term, SIGTERM);
    const timespec at_once = {};
    sigtimedwait(&term, nullptr, &at_once);
  }

  Instant taken_ = Instant::min();  // when the last SIGTERM without a drain was taken in
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_SHARED_TERM_H_
