// SharedTerm: judges whether an attempt received a SIGTERM together with its worker. systemd sends
// the signal to every process by default, and so do a host's shutdown and Slurm without cgroups.
// Such an attempt has neither failed nor finished, whatever its exit code. R66
//
// The working child blocks SIGTERM, so the signal stays pending there. It may arrive after the end
// of the task, because the sender reaches the processes one after the other.
//
// In fanmill-worker, the same holds for the signals of lib/os/scheduler_signals.h.
#ifndef FANMILL_WORKER_EXEC_SHARED_TERM_H_
#define FANMILL_WORKER_EXEC_SHARED_TERM_H_

#include <cstdint>
#include <map>

#include "lib/core/instant.h"
#include "worker/exec/handler.h"
#include "worker/process/spawn.h"

namespace fanmill {

enum class EndsWithWorker { kNo, kYes, kNotKnownYet };

class SharedTerm {
 public:
  struct Attempt {
    uint32_t batch;
    uint32_t number;
    Instant began;
    Instant ended;
    Ending ending = {};  // of its process, if that has ended
  };

  explicit SharedTerm(const HandlerTools& tools);

  // Call it before tasks start, so that an earlier ignored signal voids none of them.
  void NoteSignals();

  // Call it again at NextLook while the result is kNotKnownYet.
  EndsWithWorker Judge(const Attempt& attempt, bool worker_drains, Instant now);
  Instant NextLook(const Attempt& attempt, Instant now) const;

 private:
  struct Runs {
    Duration sum{0};
    int64_t count = 0;
  };

  Duration PatienceFor(const Attempt& attempt) const;

  const bool is_in_job_;
  const bool expects_scheduler_;
  bool awaits_drain_ = false;       // A stop signal has arrived.
  std::map<uint32_t, Runs> runs_;   // by batch: the attempts that have received no signal
  Instant taken_ = Instant::min();  // when the last signal without a drain was taken in
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_SHARED_TERM_H_
