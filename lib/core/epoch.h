// The epoch of a server has the number of its starts in the low 24 bits, and the time of the start
// above them. The time keeps it rising if an older copy of the state repeats the number. R217
#ifndef FANMILL_LIB_CORE_EPOCH_H_
#define FANMILL_LIB_CORE_EPOCH_H_

#include <cstdint>

namespace fanmill {

inline constexpr int kEpochStartBits = 24;

// `time` counts hundredths of a second since 1970. It is 0 for a cluster within one process.
constexpr uint64_t EpochAt(uint64_t time, uint64_t starts) {
  return (time << kEpochStartBits) + starts;
}

constexpr uint64_t StartsOf(uint64_t epoch) { return epoch % EpochAt(1, 0); }

// Returns the first value of a counter that has so many bits, and leaves it at least half of its
// range. Two starts with the same number thus use different values.
constexpr uint64_t FirstCountOf(uint64_t epoch, int bits) {
  constexpr uint64_t kGoldenRatio = 0x9e3779b97f4a7c15;
  return (epoch >> kEpochStartBits) * kGoldenRatio >> (65 - bits);
}

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_EPOCH_H_
