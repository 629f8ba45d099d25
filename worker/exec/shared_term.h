// SharedTerm: judges whether an attempt received a SIGTERM together with its worker. systemd sends
// the signal to every process by default, and so do a host's shutdown and Slurm without cgroups.
// Such an attempt has neither failed nor finished, whatever its exit code. R66
//
// The working child blocks SIGTERM, so the signal stays pending there. It may arrive after the end
// of the task, because the sender reaches the processes one after the other.
//
// In fanmill-worker, the same holds for the signals that JobSignals finds.
#ifndef FANMILL_WORKER_EXEC_SHARED_TERM_H_
#define FANMILL_WORKER_EXEC_SHARED_TERM_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "lib/core/instant.h"
#include "worker/exec/handler.h"
#include "worker/exec/job_signals.h"
#include "worker/process/spawn.h"

namespace fanmill {

// kTooOften: the attempt has failed, because the task may itself be the sender of the signals.
enum class EndsWithWorker { kNo, kYes, kTooOften, kNotKnownYet };

class SharedTerm {
 public:
  struct Attempt {
    uint32_t batch;
    uint64_t task;
    uint32_t number;
    Instant began;
    Instant ended;
    Ending ending = {};  // of its process; only the group is set if that still runs
  };

  explicit SharedTerm(const HandlerTools& tools);

  // Call it if event_fd is readable, and at the NextDeadline. Also call it before tasks start, so
  // that an earlier ignored signal voids none of them.
  void NoteSignals();
  int event_fd() const { return job_signals_.event_fd(); }
  Instant NextDeadline() const { return look_at_; }
  // A pause begins. The SIGCONT at its end will discard a SIGTSTP that arrives meanwhile.
  void NotePause();
  // The running attempts now count as begun so much later.
  void Postpone(Duration pause);

  // Call it again at NextLook while the result is kNotKnownYet.
  EndsWithWorker Judge(const Attempt& attempt, bool worker_drains, Instant now);
  Instant NextLook(const Attempt& attempt, Instant now) const;
  // These two describe the last kTooOften.
  int failing_signal() const { return failing_signal_; }
  std::string FailureText() const;

 private:
  struct Runs {
    Duration sum{0};
    int64_t count = 0;
  };

  EndsWithWorker JudgeIgnored(const Attempt& attempt);
  Duration PatienceFor(const Attempt& attempt) const;

  const bool is_in_job_;
  JobSignals job_signals_;
  Instant look_at_ = kNever;
  std::map<int, JobSignal> ignored_;  // the last of each number that the worker has outlived
  std::map<std::pair<uint32_t, uint64_t>, uint32_t> voided_;  // by task: their first void attempt
  int failing_signal_ = 0;
  bool awaits_drain_ = false;       // A stop signal has arrived.
  std::map<uint32_t, Runs> runs_;   // by batch: the attempts that have received no signal
  Instant taken_ = Instant::min();  // when the last stop signal without a drain was taken in
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_SHARED_TERM_H_
