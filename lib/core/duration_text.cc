#include "lib/core/duration_text.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <span>

namespace fanmill {
namespace {

struct Unit {
  std::string_view name;
  int64_t micros;
};
constexpr std::array<Unit, 6> kUnits = {{{"d", 86'400'000'000},
                                         {"h", 3'600'000'000},
                                         {"m", 60'000'000},
                                         {"s", 1'000'000},
                                         {"ms", 1'000},
                                         {"us", 1}}};
constexpr int64_t kMicrosMax = int64_t{10} * 365 * 24 * 3'600'000'000;
constexpr std::string_view kNumberCharacters = "0123456789.";

// REQUIRES: the number has only kNumberCharacters.
std::optional<int64_t> MicrosOfNumber(std::string_view number, int64_t unit) {
  const size_t point = number.find('.');
  const std::string_view whole = number.substr(0, point);
  const std::string_view fraction =
      point == std::string_view::npos ? std::string_view{} : number.substr(point + 1);
  if (whole.size() + fraction.size() == 0 || fraction.find('.') != std::string_view::npos) {
    return std::nullopt;
  }
  int64_t micros = 0;
  for (const char c : whole) {
    micros = micros * 10 + (c - '0') * unit;
    if (micros > kMicrosMax) return std::nullopt;
  }
  // What is below a microsecond is cut off; an hour's tenth digit is.
  int64_t numerator = 0;
  int64_t denominator = 1;
  for (const char c : fraction.substr(0, 9)) {
    numerator = numerator * 10 + (c - '0');
    denominator *= 10;
  }
  micros += static_cast<int64_t>(static_cast<__int128>(numerator) * unit / denominator);
  return micros;
}

// Reads numbers with units, such as "1h30m". Each unit must be smaller than the one before it.
std::optional<Duration> ParseWithUnits(std::string_view text) {
  const auto take = [&text](size_t bytes) {
    const std::string_view start = text.substr(0, bytes);
    text.remove_prefix(start.size());
    return start;
  };
  int64_t sum = 0;
  for (auto unit = kUnits.begin(); !text.empty(); ++unit) {
    const std::string_view number = take(text.find_first_not_of(kNumberCharacters));
    unit = std::ranges::find(unit, kUnits.end(), take(text.find_first_of(kNumberCharacters)),
                             &Unit::name);
    if (unit == kUnits.end()) return std::nullopt;
    const std::optional<int64_t> micros = MicrosOfNumber(number, unit->micros);
    if (!micros || *micros > kMicrosMax - sum) return std::nullopt;
    sum += *micros;
  }
  return Micros(sum);
}

// Returns true for H:MM:SS. "30:00" could mean minutes or hours, so it does not count.
bool IsClockTime(std::string_view text) {
  const std::string_view rest = text.substr(std::min(text.find(':'), text.size()));
  return rest.size() == 6 && rest[3] == ':' && rest[1] < '6' && rest[4] < '6' &&
         text.find_first_not_of("0123456789:") == text.npos;
}

std::string WithDecimals(double number, int decimals) {
  char text[32];
  std::snprintf(text, sizeof text, "%.*f", decimals, number);
  return text;
}

}  // namespace

std::optional<Duration> ParseDuration(std::string_view text) {
  std::string spelled(text);
  if (IsClockTime(text)) {
    spelled[text.find(':')] = 'h';
    spelled[text.rfind(':')] = 'm';
    spelled += 's';
  } else if (text.find_first_not_of(kNumberCharacters) == text.npos) {
    spelled += 's';
  }
  return ParseWithUnits(spelled);
}

std::string FormatDuration(Duration duration) {
  const int64_t micros = duration.count();
  if (micros == 0) return "0s";
  // Older workers read such texts, and know no days.
  for (const Unit& unit : std::span(kUnits).subspan(1)) {
    if (micros % unit.micros == 0) {
      return std::to_string(micros / unit.micros).append(unit.name);
    }
  }
  return {};
}

std::string AgeText(Duration age) { return WithDecimals(InSeconds(age), 1) + "s"; }

std::string ClockText(Duration duration) {
  const int64_t seconds = (duration.count() + 500'000) / 1'000'000;
  const auto next = [](int64_t n) { return (n % 60 < 10 ? ":0" : ":") + std::to_string(n % 60); };
  if (seconds < 60) return std::to_string(seconds) + "s";
  if (seconds < 3600) return std::to_string(seconds / 60) + next(seconds);
  return std::to_string(seconds / 3600) + next(seconds / 60) + next(seconds);
}

std::string RoughTime(Duration time) {
  const double ms = static_cast<double>(time.count()) / 1e3;
  if (ms >= 1000) return WithDecimals(ms / 1e3, 1) + " s";
  return WithDecimals(ms, ms < 10 ? 2 : 0) + " ms";
}

std::string AboutText(Duration duration) {
  const int64_t minutes = std::max<int64_t>((duration + Seconds(60) - Micros(1)) / Seconds(60), 1);
  if (minutes < 120) return std::to_string(minutes) + " min";
  const std::string hours = WithDecimals(static_cast<double>(minutes) / 60, 1);
  return (hours.ends_with(".0") ? hours.substr(0, hours.size() - 2) : hours) + " h";
}

}  // namespace fanmill
