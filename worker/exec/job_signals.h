// JobSignals: finds the signals that have reached all processes of the worker, and thus its tasks.
// The inner guardian is the witness. Like the tasks, it is outside the worker's process group, so
// Ctrl-C and other signals to that group miss it. R66
#ifndef FANMILL_WORKER_EXEC_JOB_SIGNALS_H_
#define FANMILL_WORKER_EXEC_JOB_SIGNALS_H_

#include <sys/types.h>

#include <csignal>
#include <map>
#include <set>
#include <vector>

#include "lib/core/instant.h"
#include "lib/os/file.h"

namespace fanmill {

struct JobSignal {
  int number = 0;
  Instant at;
  std::set<pid_t> untouched;  // the process groups of the tasks that it could not make end early
};

class JobSignals {
 public:
  // REQUIRES: all threads and the inner guardian block the `watched` signals.
  explicit JobSignals(const sigset_t& watched);

  int event_fd() const { return arrivals_.get(); }  // is readable if Receive has work
  bool Watches(int number) const;
  // Takes the pending signals of this process, and expects them at the guardian.
  void Receive();
  void Expect(int number);
  // Returns the expected signals that have reached the guardian since the last call.
  std::vector<JobSignal> TakeConfirmed();
  // Returns the arrival of the last signal that is still expected, or Instant::min().
  Instant LastExpected() const;

 private:
  const sigset_t watched_;
  const FileDescriptor arrivals_;
  std::map<int, JobSignal> expected_;
  std::map<int, std::set<pid_t>> untouched_;  // by signal
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_JOB_SIGNALS_H_
