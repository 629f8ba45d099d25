// The signals that ask a process to stop: Ctrl-C, a closed terminal, a service manager.
#ifndef FANMILL_LIB_OS_STOP_SIGNALS_H_
#define FANMILL_LIB_OS_STOP_SIGNALS_H_

#include <fcntl.h>
#include <unistd.h>

#include <csignal>
#include <initializer_list>

#include "lib/core/check.h"

namespace fanmill {

// SIGINT, SIGTERM, SIGHUP and `more`, but for those that were ignored when the process began: nohup
// and a shell's & mean it.
inline sigset_t StopSignals(std::initializer_list<int> more = {}) {
  sigset_t set;
  sigemptyset(&set);
  const auto add = [&set](int number) {
    struct sigaction action = {};
    FANMILL_CHECK(sigaction(number, nullptr, &action) == 0);
    if (action.sa_handler != SIG_IGN) sigaddset(&set, number);
  };
  for (const int number : {SIGINT, SIGTERM, SIGHUP}) add(number);
  for (const int number : more) add(number);
  return set;
}

inline bool HasControllingTerminal() {
  const int terminal = open("/dev/tty", O_RDONLY | O_NOCTTY | O_CLOEXEC);
  if (terminal >= 0) close(terminal);
  return terminal >= 0;
}

// Without a terminal, a hangup does not mean that the user has left: it comes from a script such as
// logrotate's. To be called before the functions here.
inline void IgnoreHangupWithoutTerminal() {
  if (!HasControllingTerminal()) std::signal(SIGHUP, SIG_IGN);
}

// Whether one of them was sent to this process, which holds them back and never takes them in:
// those below a guardian. What goes to a whole group, such as a Ctrl-C, is sent to all of it before
// any of them can have died of it.
inline bool StopSignalWaits() {
  sigset_t waiting;
  sigpending(&waiting);
  const auto waits = [&waiting](int number) { return sigismember(&waiting, number) == 1; };
  return waits(SIGINT) || waits(SIGTERM) || waits(SIGHUP) || waits(SIGQUIT);
}

// Returns true if this process blocks the signal and has received it.
inline bool SignalWaits(int number) {
  sigset_t waiting;
  sigpending(&waiting);
  return sigismember(&waiting, number) == 1;
}

// A helper thread calls it first, so that signals go to the threads that handle them.
inline void BlockAllSignals() {
  sigset_t all;
  sigfillset(&all);
  pthread_sigmask(SIG_BLOCK, &all, nullptr);
}

// Holds the stop signals back, for a signalfd, and returns them.
inline sigset_t BlockStopSignals(std::initializer_list<int> more = {}) {
  const sigset_t set = StopSignals(more);
  FANMILL_CHECK(pthread_sigmask(SIG_BLOCK, &set, nullptr) == 0);
  std::signal(SIGPIPE, SIG_IGN);
  return set;
}

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_STOP_SIGNALS_H_
