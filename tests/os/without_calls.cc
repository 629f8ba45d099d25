// without_calls ERROR CALL[,CALL...] PROGRAM [ARGUMENT...]
// Runs PROGRAM under a seccomp filter that makes the calls fail with the errno number ERROR, as an
// old kernel or a container does. The filter needs no privileges, and all descendants inherit it.
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>

#include "lib/os/system_calls.h"

namespace {

// The call fails if its first argument has `value` in the bits of `mask`.
struct Call {
  const char* name;
  unsigned number;
  unsigned mask = 0;
  unsigned value = 0;
};

constexpr Call kCalls[] = {
    {"pidfd_open", 434},
    {"clone3", 435},
    {"close_range", SYS_close_range},
    {"pidfd_send_signal", SYS_pidfd_send_signal},
    {"waitid(P_PIDFD)", SYS_waitid, ~0U, fanmill::kWaitByPidfd},
    {"clone(CLONE_PIDFD)", SYS_clone, CLONE_PIDFD, CLONE_PIDFD},
    {"prctl(PR_SET_CHILD_SUBREAPER)", SYS_prctl, ~0U, PR_SET_CHILD_SUBREAPER},
    {"getrandom", SYS_getrandom},
    {"landlock_create_ruleset", SYS_landlock_create_ruleset},
    {"signalfd", SYS_signalfd4},
    {"eventfd", SYS_eventfd2},
    {"epoll_create1", SYS_epoll_create1},
};

// The filter reads the lower half of the argument, as it lies on a little-endian processor.
bool Block(const Call& call, unsigned error) {
  sock_filter steps[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, call.number, 0, 4),
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, args)),
      BPF_STMT(BPF_ALU | BPF_AND | BPF_K, call.mask),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, call.value, 0, 1),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | error),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
  };
  const sock_fprog filter = {sizeof steps / sizeof steps[0], steps};
  return prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
         prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter, 0, 0) == 0;
}

bool BlockByName(const char* name, unsigned error) {
  for (const Call& call : kCalls) {
    if (strcmp(call.name, name) == 0) return Block(call, error);
  }
  return false;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 4) {
    fputs("usage: without_calls ERROR CALL[,CALL...] PROGRAM [ARGUMENT...]\n", stderr);
    return 125;
  }
  const auto error = static_cast<unsigned>(strtoul(argv[1], nullptr, 10));
  while (const char* const name = strsep(&argv[2], ",")) {
    if (BlockByName(name, error)) continue;
    fprintf(stderr, "without_calls: cannot block %s\n", name);
    return 125;
  }
  execvp(argv[3], argv + 3);
  perror(argv[3]);
  return 127;
}
