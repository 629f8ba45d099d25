#include "batch/input/array_range.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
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

// `shown` names the whole list.
absl::StatusOr<ArrayRange> ParseArrayPart(absl::string_view rest, const std::string& shown,
                                          OptionName name_of) {
  const std::string part = Printable(std::string(rest), kTypedBytesShown);
  ArrayRange range;
  bool fits = TakeNumber(rest, range.first);
  int64_t last = range.first;
  if (fits && absl::ConsumePrefix(&rest, "-")) {
    fits = TakeNumber(rest, last);
    if (fits && absl::ConsumePrefix(&rest, ":")) fits = TakeNumber(rest, range.step);
  }
  if (!fits || !rest.empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat("invalid ", shown,
                     " (expected FIRST-LAST, FIRST-LAST:STEP or a list, such as 1-1000, 0-100:10 "
                     "or 2,7,20-30)"));
  }
  if (last < range.first) {
    return absl::InvalidArgumentError(absl::StrCat(
        name_of("--array"), " '", part, "' is empty: the first number is greater than the last"));
  }
  if (range.step == 0) {
    return absl::InvalidArgumentError(absl::StrCat(shown, ": STEP must be at least 1"));
  }
  range.count = static_cast<uint64_t>(last - range.first) / static_cast<uint64_t>(range.step) + 1;
  return range;
}

}  // namespace

absl::StatusOr<std::vector<ArrayRange>> ParseArray(const std::string& text, OptionName name_of) {
  const std::string shown =
      absl::StrCat(name_of("--array"), " '", Printable(text, kTypedBytesShown), "'");
  std::vector<ArrayRange> parts;
  uint64_t tasks = 0;
  const std::string numbers = text.substr(0, text.find('%'));
  for (const absl::string_view each : absl::StrSplit(numbers, ',')) {
    const absl::StatusOr<ArrayRange> part = ParseArrayPart(each, shown, name_of);
    if (!part.ok()) return part.status();
    parts.push_back(*part);
    tasks += part->count;
    if (tasks > kTasksPerBatchMax) {
      return absl::InvalidArgumentError(
          absl::StrCat(shown, " has ", tasks, " tasks, but a batch can have at most ",
                       kTasksPerBatchMax, "; split it into several batches"));
    }
  }
  return parts;
}

ArrayNumbers::ArrayNumbers(std::vector<ArrayRange> parts) : heap_(std::move(parts)) {
  std::ranges::make_heap(heap_, std::greater(), &ArrayRange::first);
}

std::optional<int64_t> ArrayNumbers::Next() {
  if (heap_.empty()) return std::nullopt;
  const int64_t number = heap_.front().first;
  while (!heap_.empty() && heap_.front().first == number) {
    std::ranges::pop_heap(heap_, std::greater(), &ArrayRange::first);
    if (--heap_.back().count == 0) {
      heap_.pop_back();
    } else {
      heap_.back().first += heap_.back().step;
      std::ranges::push_heap(heap_, std::greater(), &ArrayRange::first);
    }
  }
  return number;
}

}  // namespace fanmill::cli
