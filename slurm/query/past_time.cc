#include "slurm/query/past_time.h"

#include <cstdint>
#include <map>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"

namespace fanmill::slurm {
namespace {

// Reads the rest of now[{+|-}COUNT[UNIT]].
std::optional<time_t> SecondsFromNow(absl::string_view text) {
  if (text.empty()) return 0;
  const std::map<absl::string_view, time_t> units = {
      {"", 1}, {"second", 1}, {"minute", 60}, {"hour", 3600}, {"day", 86400}, {"week", 604800}};
  const absl::string_view number = text.substr(0, text.find_first_not_of("0123456789", 1));
  const auto unit = units.find(absl::StripSuffix(text.substr(number.size()), "s"));
  int32_t count = 0;
  if ((text[0] != '+' && text[0] != '-') || unit == units.end() ||
      !absl::SimpleAtoi(number, &count))
    return std::nullopt;
  return count * unit->second;
}

std::optional<time_t> ReadAs(const std::string& text, const std::string& format, const tm& today) {
  tm read = today;
  read.tm_hour = read.tm_min = read.tm_sec = 0;
  read.tm_isdst = -1;
  const char* const rest = strptime(text.c_str(), format.c_str(), &read);
  if (rest == nullptr || *rest != '\0') return std::nullopt;
  if (format.find_first_of("yY") == std::string::npos && read.tm_mon > today.tm_mon) --read.tm_year;
  return mktime(&read);
}

}  // namespace

std::optional<time_t> ParsePastTime(const std::string& typed, time_t now) {
  const std::string lower = absl::AsciiStrToLower(typed);
  if (lower.starts_with("now")) {
    const std::optional<time_t> offset = SecondsFromNow(lower.substr(3));
    return offset.has_value() ? std::optional(now + *offset) : std::nullopt;
  }
  const std::string text = absl::StrReplaceAll(
      lower, {{"midnight", "0:00"}, {"noon", "12:00"}, {"fika", "15:00"}, {"teatime", "16:00"}});
  tm today = {};
  localtime_r(&now, &today);
  for (const char* date :
       {"", "today", "%m%d", "%m%d%y", "%m/%d", "%m/%d/%y", "%m.%d", "%m.%d.%y", "%Y-%m-%d"}) {
    for (const char* gap : {" ", "t", "-"}) {
      for (const char* clock : {"", "%H:%M", "%H:%M:%S", "%I:%M %p", "%I:%M:%S %p"}) {
        const auto time = ReadAs(text, absl::StrCat(date, *clock == 0 ? "" : gap, clock), today);
        if (time.has_value() && !text.empty()) return time;
      }
    }
  }
  return std::nullopt;
}

}  // namespace fanmill::slurm
