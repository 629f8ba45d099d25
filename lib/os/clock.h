// The machine's clock, for shells alone: pure code is told the time.
#ifndef FANMILL_LIB_OS_CLOCK_H_
#define FANMILL_LIB_OS_CLOCK_H_

#include <time.h>

#include "lib/core/instant.h"

namespace fanmill {

// CLOCK_MONOTONIC: it neither jumps with the wall clock nor counts while the machine sleeps.
inline Instant Now() {
  timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return Instant(Micros(int64_t{now.tv_sec} * 1'000'000 + now.tv_nsec / 1'000));
}

// Returns the time since 1970 minus Now(). It changes when the wall clock is set.
inline Duration UnixOffset() {
  for (int tries = 1;; ++tries) {
    const Instant before = Now();
    const auto wall = std::chrono::system_clock::now().time_since_epoch();
    const bool was_interrupted = Now() - before > Micros(20);
    if (was_interrupted && tries < 3) continue;
    return std::chrono::duration_cast<Duration>(wall) - before.time_since_epoch();
  }
}

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_CLOCK_H_
