// Durations as people write them: "50ms", "1.5s", "2d", "1h30m", "01:30:00"; a bare number is
// seconds.
#ifndef FANMILL_LIB_CORE_DURATION_TEXT_H_
#define FANMILL_LIB_CORE_DURATION_TEXT_H_

#include <optional>
#include <string>
#include <string_view>

#include "lib/core/instant.h"

namespace fanmill {

// Nothing when it is no duration, is negative, or is above 10 years.
std::optional<Duration> ParseDuration(std::string_view text);
// The shortest exact form with one unit: "50ms", "1500ms", "2s".
std::string FormatDuration(Duration duration);

// The following forms are rounded, for people.
std::string AgeText(Duration age);         // "0.3s", "245.0s"
std::string ClockText(Duration duration);  // "12s", "4:05", "1:02:03"
std::string RoughTime(Duration time);      // "0.35 ms", "120 ms", "3.2 s"
std::string AboutText(Duration duration);  // "90 min", "4.5 h"

inline double InSeconds(Duration duration) { return static_cast<double>(duration.count()) / 1e6; }

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_DURATION_TEXT_H_
