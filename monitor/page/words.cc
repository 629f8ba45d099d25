#include "monitor/page/words.h"

#include <algorithm>
#include <chrono>
#include <cmath>

#include "absl/strings/str_format.h"

namespace fanmill::page {
namespace {

constexpr size_t kEnumeratedMax = 3;
constexpr double kAxisStepsMax = 11;
constexpr double kLeastOnScale = 1e-7;

Html ThreeFigures(double value) {
  return Fixed(value, value >= 99.95 ? 0 : value >= 9.995 ? 1 : 2);
}

Html TwoUnits(int64_t large, const char* large_unit, int64_t small, const char* small_unit) {
  Html text = Fill("{}\u00a0{}", large, large_unit);
  if (small != 0) text += Fill("\u00a0{}\u00a0{}", small, small_unit);
  return text;
}

Html TwoDigits(int64_t number) { return Fill("{}{}", number < 10 ? "0" : "", number); }

double AxisStep(double end_s) {
  for (const double step : {10, 20, 30, 60, 120, 300, 600, 1200, 1800, 3600, 7200, 14400, 43200}) {
    if (end_s > 5 * kAxisStepsMax && end_s / step <= kAxisStepsMax) return step;
  }
  for (double power = end_s > 43200 ? 86400 : 1e-6;; power *= 10) {
    for (const double step : {power, 2 * power, 5 * power}) {
      if (end_s / step <= kAxisStepsMax) return step;
    }
  }
}

}  // namespace

Html Fixed(double value, int decimals) {
  return Escape(absl::StrFormat("%.*f", decimals, value), 32);
}

Html Count(uint64_t number) {
  if (number < 1000) return number;
  return Fill("{},{}{}", Count(number / 1000), number / 100 % 10, TwoDigits(number % 100));
}

Html Plural(uint64_t number, const char* noun) {
  return Fill("{}\u00a0{}{}", Count(number), noun, number == 1 ? "" : "s");
}

Html Span(double seconds) {
  if (seconds < 0.0009995) return Fill("{}\u00a0µs", Fixed(std::max(0.0, seconds) * 1e6, 0));
  if (seconds < 0.9995) return Fill("{}\u00a0ms", ThreeFigures(seconds * 1e3));
  if (seconds < 59.95) return Fill("{}\u00a0s", ThreeFigures(seconds));
  const int64_t whole = std::llround(seconds);
  if (whole < 3600) return TwoUnits(whole / 60, "min", whole % 60, "s");
  if (whole < 86400) return TwoUnits(whole / 3600, "h", whole % 3600 / 60, "min");
  return TwoUnits(whole / 86400, "d", whole % 86400 / 3600, "h");
}

Html Share(double part, double whole) {
  const double percent = whole > 0 ? 100 * part / whole : 0;
  if (percent <= 0) return "0%";
  if (percent < 0.1) return "&lt;0.1%";
  const bool needs_tenths = percent < 9.95 || (percent > 99 && percent < 99.95);
  return Fill("{}%", Fixed(percent, needs_tenths ? 1 : 0));
}

Html Times(double ratio) {
  return Fill("{}\u00a0times", ratio < 9.95 ? Fixed(ratio, 1) : Count(std::llround(ratio)));
}

Html Date(uint64_t unix_us) {
  const auto minutes = static_cast<int64_t>(unix_us / 60'000'000);
  const std::chrono::year_month_day date{std::chrono::sys_days{std::chrono::days{minutes / 1440}}};
  const Html day = Fill("{}-{}-{}", int{date.year()}, TwoDigits(unsigned{date.month()}),
                        TwoDigits(unsigned{date.day()}));
  const Html time = Fill("{}:{}", TwoDigits(minutes / 60 % 24), TwoDigits(minutes % 60));
  return Fill("<time datetime='{}T{}Z'>{} {} UTC</time>", day, time, day, time);
}

Html Enumerate(const std::vector<Html>& items) {
  Html text;
  for (size_t i = 0; i < items.size(); ++i) {
    if (i == kEnumeratedMax) return text += Fill(" and {} more", Count(items.size() - i));
    if (i > 0) text += i + 1 == items.size() ? " and " : ", ";
    text += items[i];
  }
  return text;
}

Html TimeAxis(double end_s) {
  const double step = AxisStep(end_s);
  Html labels = AxisLabel(0, "0");
  for (int i = 1; i * step <= end_s; ++i) {
    const double at = i * step;
    const Html text = step >= 0.1 && at < 60 ? Fill("{}\u00a0s", at) : RoundTime(at);
    labels += AxisLabel(100 * at / end_s, text, i % 2 == 1);
  }
  return labels;
}

LogScale::LogScale(double low, double high)
    : low_(std::log10(std::max(low, kLeastOnScale))),
      high_(std::max(std::log10(std::max(high, kLeastOnScale)), low_ + 0.01)) {}

double LogScale::Percent(double value) const {
  const double share = (std::log10(std::max(value, kLeastOnScale)) - low_) / (high_ - low_);
  return 100 * std::clamp(share, 0.0, 1.0);
}

std::vector<double> LogScale::Ticks() const {
  const double decades = high_ - low_;
  const int stride = 1 + static_cast<int>(decades / 6);
  std::vector<double> ticks;
  for (int power = static_cast<int>(std::floor(low_)); power <= high_; power += stride) {
    for (const double factor : {1, 2, 5}) {
      const double place = power + std::log10(factor);
      if (place < low_ || place > high_ || (factor > 1 && decades > 2)) continue;
      ticks.push_back(factor * std::pow(10, power));
    }
  }
  return ticks;
}

Html RoundTime(double seconds) {
  if (seconds < 0.0009995) return Fill("{}\u00a0µs", seconds * 1e6);
  if (seconds < 0.9995) return Fill("{}\u00a0ms", seconds * 1e3);
  return seconds < 59.95 ? Fill("{}\u00a0s", seconds) : Span(seconds);
}

Html AxisLabel(double percent, const Html& text, bool only_if_wide) {
  const char* place = percent < 3 ? "first" : percent > 96 ? "last" : "";
  return Fill("<span class='{}{}' style='left:{}%'>{}</span>", only_if_wide ? "odd " : "", place,
              percent, text);
}

}  // namespace fanmill::page
