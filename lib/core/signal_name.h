// The names of the operating system's signals.
#ifndef FANMILL_LIB_CORE_SIGNAL_NAME_H_
#define FANMILL_LIB_CORE_SIGNAL_NAME_H_

namespace fanmill {

// Returns "TERM" for SIGTERM, or nullptr if the signal has no name. The C library has such a
// function only from glibc 2.32 on.
const char* SignalName(int number);

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_SIGNAL_NAME_H_
