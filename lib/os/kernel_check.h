// CheckKernel tries the system calls that Fanmill cannot work without. The kernel's version does
// not decide: vendors add calls to old kernels, and containers block calls of new ones.
#ifndef FANMILL_LIB_OS_KERNEL_CHECK_H_
#define FANMILL_LIB_OS_KERNEL_CHECK_H_

#include "absl/status/status.h"

namespace fanmill {

// Returns an error of one line that names the first missing call and the cure. It starts no process
// on a kernel that has all calls.
absl::Status CheckKernel();

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_KERNEL_CHECK_H_
