#include "cli/input/array_range.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"

namespace fanmill::cli {
namespace {

// Digits only: no sign, so that "1--5" is none.
bool TakeNumber(absl::string_view& text, int64_t& number) {
  const size_t digits = std::min(text.find_first_not_of("0123456789"), text.size());
  const bool is_number = absl::SimpleAtoi(text.substr(0, digits), &number);
  text.remove_prefix(digits);
  return is_number;
}

}  // namespace

absl::StatusOr<ArrayRange> ParseArray(const std::string& text) {
  const std::string shown = absl::StrCat("--array '", Printable(text, kTypedBytesShown), "'");
  ArrayRange range;
  int64_t last = 0;
  absl::string_view rest = text;
  bool fits =
      TakeNumber(rest, range.first) && absl::ConsumePrefix(&rest, "-") && TakeNumber(rest, last);
  if (fits && absl::ConsumePrefix(&rest, ":")) fits = TakeNumber(rest, range.step);
  if (!fits || !rest.empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat("invalid ", shown,
                     " (expected FIRST-LAST or FIRST-LAST:STEP, such as 1-1000 or 0-100:10)"));
  }
  if (last < range.first) {
    return absl::InvalidArgumentError(
        absl::StrCat(shown, " is empty: the first number is greater than the last"));
  }
  if (range.step == 0) {
    return absl::InvalidArgumentError(absl::StrCat(shown, ": STEP must be at least 1"));
  }
  range.count = static_cast<uint64_t>(last - range.first) / static_cast<uint64_t>(range.step) + 1;
  if (range.count > kTasksPerBatchMax) {
    return absl::InvalidArgumentError(
        absl::StrCat(shown, " has ", range.count, " tasks, but a batch can have at most ",
                     kTasksPerBatchMax, "; split it into several batches"));
  }
  return range;
}

}  // namespace fanmill::cli
