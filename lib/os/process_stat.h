// The state of a process, as /proc/PID/stat showed it a moment ago.
#ifndef FANMILL_LIB_OS_PROCESS_STAT_H_
#define FANMILL_LIB_OS_PROCESS_STAT_H_

#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <string_view>

namespace fanmill {

struct ProcessStat {
  char state = 'X';  // as in ps; X: gone
  pid_t parent = 0;
  int threads = 0;         // includes a main thread that has exited
  uint64_t began = 0;      // with the pid, this names a process for good
  bool is_ending = false;  // it exits, or has received a SIGKILL, and is still there for a moment
  uint64_t cpu_ticks = 0;  // includes the children that it has waited for; see _SC_CLK_TCK
  uint64_t major_faults = 0;

  bool IsDead() const { return state == 'Z' || state == 'X'; }
  // The state is that of the main thread. The others may outlive it, and keep all files open.
  bool HasEnded() const { return IsDead() && threads <= 1; }
  bool IsStopped() const { return state == 'T' || state == 't'; }
};

// Parses the file of a process or of a thread. Any text is allowed.
ProcessStat ParseProcessStat(std::string_view text);

ProcessStat StatOf(pid_t pid);

// Reads the state through an open /proc/PID, which never refers to a later process with that pid.
ProcessStat StatIn(int folder);

// Returns whether a set of /proc/PID/status, such as "SigIgn:", has the signal, or nullopt if that
// is unknown.
std::optional<bool> IsInSignalSet(pid_t pid, std::string_view set, int number);

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_PROCESS_STAT_H_
