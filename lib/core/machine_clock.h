// MachineClock: relates an Instant to the clocks that outlast a process, a sleep and a reboot. It
// serves the reported times. Across a reboot, these are only as exact as the wall clock. R91
#ifndef FANMILL_LIB_CORE_MACHINE_CLOCK_H_
#define FANMILL_LIB_CORE_MACHINE_CLOCK_H_

#include <cstdint>
#include <optional>

#include "lib/core/instant.h"
#include "lib/core/limits.h"
#include "proto/records.pb.h"

namespace fanmill {

inline bool IsSameBoot(const v1::Moment& a, const v1::Moment& b) {
  return a.boot() != 0 && a.boot() == b.boot();
}

// Returns nullopt if the two have no clock in common, or if the time is negative or absurd.
inline std::optional<Duration> TimeBetween(const v1::Moment& from, const v1::Moment& to) {
  const bool is_same_boot = IsSameBoot(from, to);
  if (!is_same_boot && (from.unix_us() == 0 || to.unix_us() == 0)) return std::nullopt;
  const uint64_t us = static_cast<uint64_t>(is_same_boot ? to.boot_us() : to.unix_us()) -
                      static_cast<uint64_t>(is_same_boot ? from.boot_us() : from.unix_us());
  if (us > kDurationMax) return std::nullopt;
  return Micros(static_cast<int64_t>(us));
}

// Each field may stay empty.
struct MachineClock {
  uint64_t boot = 0;                    // BootId
  Duration (*unix_offset)() = nullptr;  // UnixOffset
  Duration (*slept)() = nullptr;        // TimeAsleep

  bool HasDate() const { return unix_offset != nullptr; }
  Duration Slept() const { return slept != nullptr ? slept() : Duration{0}; }

  v1::Moment MomentOf(Instant at) const {
    v1::Moment moment;
    moment.set_boot(boot);
    moment.set_boot_us((at.time_since_epoch() + Slept()).count());
    if (HasDate()) moment.set_unix_us((at.time_since_epoch() + unix_offset()).count());
    return moment;
  }
  // Returns `now` if the moment's age is unknown.
  Instant InstantOf(const v1::Moment& moment, Instant now) const {
    return now - TimeBetween(moment, MomentOf(now)).value_or(Duration{0});
  }
};

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_MACHINE_CLOCK_H_
