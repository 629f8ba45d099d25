#include "lib/core/size_text.h"

#include <algorithm>
#include <cmath>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "lib/core/count_text.h"
#include "lib/core/limits.h"

namespace fanmill {

std::string SizeText(uint64_t bytes) {
  if (bytes < 1024) return CountText(bytes, "byte");
  if (bytes < uint64_t{1} << 20) return std::to_string(bytes >> 10) + " KiB";
  const uint64_t mib = bytes >> 20;
  if (mib < 1024) return std::to_string(mib) + " MiB";
  const uint64_t tenths = mib % 1024 * 10 / 1024;
  const std::string whole = std::to_string(mib / 1024);
  return whole + (tenths == 0 ? "" : "." + std::to_string(tenths)) + " GiB";
}

std::string BitRateText(uint64_t bytes_per_s) {
  const uint64_t kbits = bytes_per_s / 125;
  if (kbits < 1000) return std::to_string(kbits) + " kbit/s";
  const std::string tenths = kbits < 100'000 ? "." + std::to_string(kbits / 100 % 10) : "";
  return std::to_string(kbits / 1000) + tenths + " Mbit/s";
}

std::optional<uint64_t> ParseSize(std::string_view text) {
  // SimpleAtod allows a plus sign, and white space around the number.
  const size_t digits = std::min(text.find_first_not_of("0123456789.+ \t\n\v\f\r"), text.size());
  const std::string unit = absl::AsciiStrToUpper(std::string(text.substr(digits)));
  const size_t step = unit.empty() ? std::string::npos : std::string_view("KMGT").find(unit[0]);
  double number = 0;
  if (step == std::string::npos ||
      !absl::SimpleAtod(std::string(text.substr(0, digits)), &number)) {
    return std::nullopt;
  }
  if (unit.size() > 1 && unit.substr(1) != "B" && unit.substr(1) != "IB") return std::nullopt;
  const double kib = std::ldexp(number, 10 * static_cast<int>(step));
  if (kib < 1 || kib > static_cast<double>(kMemoryBytesMax >> 10)) return std::nullopt;
  return static_cast<uint64_t>(std::ceil(kib)) << 10;
}

std::string FormatSize(uint64_t bytes) {
  uint64_t number = bytes / 1024 + (bytes % 1024 == 0 ? 0 : 1);
  const char* unit = "KMGT";
  for (; unit[1] != 0 && number != 0 && number % 1024 == 0; ++unit) number /= 1024;
  return std::to_string(number) + *unit;
}

}  // namespace fanmill
