#include "lib/os/clone_child.h"

#include <signal.h>

#include <cerrno>
#include <memory>

#include "lib/os/system_calls.h"

#ifdef __SANITIZE_THREAD__
// ThreadSanitizer treats clone as a fork. The child shares our memory, so the sanitizer then
// ignores every lock that this thread takes. It does not intercept libc's other name for clone.
extern "C" int __clone(int (*run)(void*), void* stack, int flags, void* argument, ...);
#define clone __clone
#endif

namespace fanmill {

// No handler may run in the child while it shares our memory.
pid_t CloneChild(int (*run)(void*), void* argument, int* pidfd) {
  constexpr size_t kStackBytes = 32 << 10;
  static thread_local const std::unique_ptr<char[]> stack(new char[kStackBytes]);
  char* const top = stack.get() + kStackBytes;  // new aligns it as a stack needs
  sigset_t all, before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  const pid_t pid =
      clone(run, top, CLONE_VM | CLONE_VFORK | CLONE_PIDFD | SIGCHLD, argument, pidfd);
  const int error = errno;
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  errno = error;
  return pid;
}

}  // namespace fanmill
