#include "lib/os/kernel_check.h"

#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/signalfd.h>
#include <sys/wait.h>

#include <cerrno>
#include <climits>
#include <csignal>

#include "absl/strings/str_cat.h"
#include "lib/os/clone_child.h"
#include "lib/os/process.h"
#include "lib/os/system_calls.h"

namespace fanmill {
namespace {

// A kernel that has the call rejects this descriptor with EBADF.
constexpr int kUnusedDescriptor = INT_MAX;

int ErrorOfCall(long result) { return result < 0 ? errno : 0; }

int ErrorOfOpening(int fd) { return fd < 0 ? errno : ErrorOfCall(close(fd)); }

__attribute__((no_sanitize("address", "thread", "undefined"))) int ExitAtOnce(void*) { return 0; }

int CloneAndReap(int* pidfd) {
  const pid_t pid = CloneChild(ExitAtOnce, nullptr, pidfd);
  if (pid < 0) return errno;
  waitpid(pid, nullptr, 0);
  return 0;
}

// A kernel that has the flag cannot store the pidfd at a null pointer, and fails with EFAULT before
// the child exists. An older kernel ignores the flag, and an emulator may ignore the pointer.
int ProbeClonePidfd() {
  if (const int error = CloneAndReap(nullptr); error != 0) return error;
  int pidfd = -1;
  if (const int error = CloneAndReap(&pidfd); error != 0) return error;
  return pidfd < 0 ? ENOSYS : ErrorOfCall(close(pidfd));
}

int ProbeSendSignal() {
  return ErrorOfCall(syscall(SYS_pidfd_send_signal, kUnusedDescriptor, 0, nullptr, 0));
}

int ProbeWaitByPidfd() {
  return ErrorOfCall(
      syscall(SYS_waitid, kWaitByPidfd, kUnusedDescriptor, nullptr, WEXITED | WNOHANG, nullptr));
}

// Sets the value that the process already has.
int ProbeSubreaper() {
  int is_subreaper = 0;
  prctl(PR_GET_CHILD_SUBREAPER, &is_subreaper, 0, 0, 0);
  return ErrorOfCall(prctl(PR_SET_CHILD_SUBREAPER, is_subreaper, 0, 0, 0));
}

int ProbeSignalfd() {
  const sigset_t none = {};
  return ErrorOfCall(signalfd(kUnusedDescriptor, &none, 0));
}

struct NeededCall {
  const char* name;
  int (*probe)();  // returns an errno, or 0
};

constexpr NeededCall kNeededCalls[] = {
    {"pidfd_send_signal", ProbeSendSignal},
    {"waitid(P_PIDFD)", ProbeWaitByPidfd},
    {"clone(CLONE_PIDFD)", ProbeClonePidfd},
    {"prctl(PR_SET_CHILD_SUBREAPER)", ProbeSubreaper},
    {"getrandom", [] { return ErrorOfCall(syscall(SYS_getrandom, nullptr, 0, GRND_NONBLOCK)); }},
    {"signalfd", ProbeSignalfd},
    {"eventfd", [] { return ErrorOfOpening(eventfd(0, EFD_CLOEXEC)); }},
    {"epoll_create1", [] { return ErrorOfOpening(epoll_create1(EPOLL_CLOEXEC)); }},
};

}  // namespace

// Other errors, such as a process limit, are left to the code that needs the resource.
absl::Status CheckKernel() {
  for (const NeededCall& call : kNeededCalls) {
    const int error = call.probe();
    if (error != ENOSYS && error != EINVAL && error != EPERM && error != EACCES) continue;
    return absl::UnavailableError(absl::StrCat(
        "the system call ", call.name, " is not available (", ErrorText(error),
        "); use Linux 5.4 or newer, and allow the call in the seccomp filter of a container or "
        "service"));
  }
  return absl::OkStatus();
}

}  // namespace fanmill
