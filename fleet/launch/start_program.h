// StartProgram: fork and exec with a log for the output. Also for a process that was itself forked
// from one with several threads, and therefore must not allocate.
#ifndef FANMILL_FLEET_LAUNCH_START_PROGRAM_H_
#define FANMILL_FLEET_LAUNCH_START_PROGRAM_H_

#include <sys/types.h>

#include <functional>
#include <string>

#include "lib/os/subprocess.h"

namespace fanmill::fleet {

struct Started {
  pid_t pid = 0;
  int error = 0;  // the errno that kept the program from starting
};

// Returns when the program runs or has failed to start. `prepare` is called in its process.
Started StartProgram(char* const* argv, const char* log, const std::function<void()>& prepare);

// Returns the text for an errno with which a process could not start.
std::string StartErrorText(int error);

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_LAUNCH_START_PROGRAM_H_
