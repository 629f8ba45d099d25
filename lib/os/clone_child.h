// CloneChild starts a child that runs another program, and returns a pidfd with it. The child
// shares the caller's memory until then, so it cannot replace a fork.
#ifndef FANMILL_LIB_OS_CLONE_CHILD_H_
#define FANMILL_LIB_OS_CLONE_CHILD_H_

#include <sys/types.h>

namespace fanmill {

// Calls `run(argument)` in a new process, with all signals blocked and a stack of 32 KiB. Returns
// its pid when it has called execve or has ended, or -1 with errno set. `*pidfd` receives a
// descriptor that becomes readable when the child ends.
// REQUIRES: `run` makes only raw system calls, and resets the signal handlers before it unblocks a
// signal.
pid_t CloneChild(int (*run)(void*), void* argument, int* pidfd);

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_CLONE_CHILD_H_
