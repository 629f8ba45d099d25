#include "slurm/base/array.h"

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "batch/input/array_range.h"
#include "slurm/base/options.h"

namespace fanmill::slurm {

absl::StatusOr<Array> ParseArray(const std::string& typed) {
  const std::pair<std::string, std::string> halves = absl::StrSplit(typed, absl::MaxSplits('%', 1));
  Array array;
  if (!halves.second.empty() && !absl::SimpleAtoi(halves.second, &array.limit)) {
    return InvalidValue("array", typed, "a number after the %, as in 1-100%10");
  }
  array.text =
      absl::StrJoin(absl::StrSplit(halves.first, absl::ByAnyChar(", []"), absl::SkipEmpty()), ",");
  const absl::StatusOr<std::vector<cli::ArrayRange>> parts = cli::ParseArray(array.text);
  if (!parts.ok()) return parts.status();

  uint64_t count = 0;
  for (const cli::ArrayRange& part : *parts) {
    count += part.count;
    if (count > kArraySizeMax || part.first + part.step * (part.count - 1) >= kArraySizeMax) {
      return InvalidValue("array", typed, absl::StrCat("distinct indexes below ", kArraySizeMax));
    }
  }
  cli::ArrayNumbers numbers(*parts);
  while (const std::optional<int64_t> index = numbers.Next())
    array.indexes.push_back(static_cast<uint32_t>(*index));
  return array;
}

}  // namespace fanmill::slurm
