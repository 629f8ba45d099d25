// The signals besides SIGTERM that batch schedulers send to a job. LSF's bkill begins with SIGINT.
// SIGUSR2 and SIGXCPU announce the end of the job, and SIGUSR1 announces its suspension. R103
#ifndef FANMILL_LIB_OS_SCHEDULER_SIGNALS_H_
#define FANMILL_LIB_OS_SCHEDULER_SIGNALS_H_

#include <csignal>

#include "lib/core/check.h"

namespace fanmill {

inline constexpr int kSchedulerSignals[] = {SIGINT, SIGUSR1, SIGUSR2, SIGXCPU};

// Blocks them, and adds those that announce the end to `stop`. Linux keeps a blocked signal pending
// even if the process ignores it.
inline void BlockSchedulerSignals(sigset_t& stop) {
  sigset_t all;
  sigemptyset(&all);
  for (const int number : kSchedulerSignals) sigaddset(&all, number);
  FANMILL_CHECK(pthread_sigmask(SIG_BLOCK, &all, nullptr) == 0);
  sigaddset(&stop, SIGUSR2);
  sigaddset(&stop, SIGXCPU);
}

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_SCHEDULER_SIGNALS_H_
