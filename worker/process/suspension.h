// A scheduler may suspend a job by SIGSTOP to its process group, which contains no task. The inner
// guardian then stops the tasks. They may be rescheduled meanwhile, so it continues them only when
// the working child has asked the ventilator, and has killed the old copies. R220
#ifndef FANMILL_WORKER_PROCESS_SUSPENSION_H_
#define FANMILL_WORKER_PROCESS_SUSPENSION_H_

#include <sys/types.h>

#include <atomic>

#include "lib/core/instant.h"
#include "worker/process/standstill.h"

namespace fanmill {

// The inner guardian and the working child share it. Its empty value consists of zeros.
struct Suspension {
  std::atomic<Instant> holds_tasks_until;  // from Session::HoldsTasksUntil
  std::atomic<Instant> began;              // when the guardian last stopped the tasks
  std::atomic<Instant> ended;              // when it continued them, or kNever
};

inline bool MayBeRescheduled(const Suspension* suspension, Instant now) {
  return suspension != nullptr && now > suspension->holds_tasks_until.load();
}

// The guardian's part. It does nothing if `suspension` is null.
class SuspensionWatch {
 public:
  SuspensionWatch(pid_t child, Suspension* suspension)
      : child_(child), suspension_(suspension), standstill_(child) {}

  // Call it after each SIGCHLD, and after WaitMillis, which is a timeout for poll.
  void Tick();
  int WaitMillis() const;

 private:
  const pid_t child_;
  Suspension* const suspension_;
  Standstill standstill_;
  bool is_child_stopped_ = false;
  bool are_tasks_stopped_ = false;
  Instant changed_{};  // when the child last stopped or continued
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_PROCESS_SUSPENSION_H_
