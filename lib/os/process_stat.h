// The state of a process, as /proc/PID/stat showed it a moment ago.
#ifndef FANMILL_LIB_OS_PROCESS_STAT_H_
#define FANMILL_LIB_OS_PROCESS_STAT_H_

#include <sys/types.h>

#include <cstdint>

namespace fanmill {

struct ProcessStat {
  char state = 'X';  // as in ps; X: gone
  pid_t parent = 0;
  uint64_t began = 0;      // with the pid, this names a process for good
  bool is_ending = false;  // it exits, or has received a SIGKILL, and is still there for a moment

  bool IsDead() const { return state == 'Z' || state == 'X'; }
  bool IsStopped() const { return state == 'T' || state == 't'; }
};

ProcessStat StatOf(pid_t pid);

// Returns a pidfd (to be closed) of the process that has this pid and began then; -1 if it is gone,
// also if another process has its pid by now.
int OpenProcess(pid_t pid, uint64_t began);

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_PROCESS_STAT_H_
