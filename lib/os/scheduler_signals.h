// The signals besides SIGTERM that fanmill-worker expects. Users and sites can let a scheduler send
// any signal, so these are all except those of a crash and most of job control. R103
#ifndef FANMILL_LIB_OS_SCHEDULER_SIGNALS_H_
#define FANMILL_LIB_OS_SCHEDULER_SIGNALS_H_

#include <csignal>

#include "lib/core/check.h"
#include "lib/os/stop_signals.h"

namespace fanmill {

// Returns the signals that announce the end of the job. All of them end a process by default.
inline sigset_t EndOfJobSignals() {
  sigset_t set = StopSignals({SIGQUIT, SIGALRM, SIGVTALRM, SIGPROF, SIGIO, SIGPWR, SIGSTKFLT});
  sigdelset(&set, SIGHUP);
  sigaddset(&set, SIGUSR2);
  sigaddset(&set, SIGXCPU);
  for (int number = SIGRTMIN; number <= SIGRTMAX; ++number) sigaddset(&set, number);
  return set;
}

inline sigset_t SchedulerSignals() {
  sigset_t set;
  sigfillset(&set);
  for (const int number : {SIGTERM, SIGKILL, SIGSTOP, SIGCONT, SIGTTIN, SIGTTOU, SIGCHLD, SIGABRT,
                           SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGSYS, SIGTRAP}) {
    sigdelset(&set, number);
  }
  return set;
}

// Blocks them, and adds those that announce the end to `stop`. Linux keeps a blocked signal pending
// even if the process ignores it.
inline void BlockSchedulerSignals(sigset_t& stop) {
  const sigset_t all = SchedulerSignals();
  FANMILL_CHECK(pthread_sigmask(SIG_BLOCK, &all, nullptr) == 0);
  const sigset_t end = EndOfJobSignals();
  sigorset(&stop, &stop, &end);
}

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_SCHEDULER_SIGNALS_H_
