// Formats a time in this machine's time zone. Abseil would take a TZ such as EST5 for UTC.
#pragma once

#include <array>
#include <ctime>
#include <string>

namespace fanmill {

// Returns a text such as "2027-01-04T19:30:00", or "" if the calendar lacks that time.
inline std::string LocalTimeText(time_t since_1970, const char* format = "%FT%T") {
  tm local = {};
  if (localtime_r(&since_1970, &local) == nullptr) return "";
  std::array<char, 32> text = {};
  return {text.data(), std::strftime(text.data(), text.size(), format, &local)};
}

}  // namespace fanmill
