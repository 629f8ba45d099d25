// The numbers of system calls and flags that older C libraries and kernel headers lack. A number
// does not prove that the running kernel has the call: see kernel_check.h.
#ifndef FANMILL_LIB_OS_SYSTEM_CALLS_H_
#define FANMILL_LIB_OS_SYSTEM_CALLS_H_

#include <sched.h>
#include <sys/syscall.h>
#include <unistd.h>

// These numbers are the same on all processors except Alpha, Itanium and MIPS.
#ifndef SYS_pidfd_send_signal
#define SYS_pidfd_send_signal 424
#endif
#ifndef SYS_close_range
#define SYS_close_range 436
#endif
#ifndef SYS_landlock_create_ruleset
#define SYS_landlock_create_ruleset 444
#define SYS_landlock_add_rule 445
#define SYS_landlock_restrict_self 446
#endif

#ifndef CLONE_PIDFD
#define CLONE_PIDFD 0x1000
#endif

namespace fanmill {

// P_PIDFD of waitid. Newer C libraries declare it in an enum, which #ifndef cannot detect.
inline constexpr int kWaitByPidfd = 3;

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_SYSTEM_CALLS_H_
