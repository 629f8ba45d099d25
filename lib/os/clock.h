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

// Returns the time of that clock minus Now().
inline Duration OffsetOfClock(clockid_t clock) {
  for (int tries = 1;; ++tries) {
    const Instant before = Now();
    timespec other;
    clock_gettime(clock, &other);
    const Instant after = Now();
    const bool was_interrupted = after - before > Micros(20);
    if (was_interrupted && tries < 3) continue;
    return Seconds(other.tv_sec) + Micros(other.tv_nsec / 1'000) - after.time_since_epoch();
  }
}

// Returns the time since 1970 minus Now(). It changes when the wall clock is set.
inline Duration UnixOffset() { return OffsetOfClock(CLOCK_REALTIME); }

// Returns for how long the machine has slept since its boot.
inline Duration TimeAsleep() { return OffsetOfClock(CLOCK_BOOTTIME); }

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_CLOCK_H_
