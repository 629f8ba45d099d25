#include "batch/input/grouped_source.h"

#include "absl/strings/str_cat.h"
#include "lib/command/shell_quote.h"
#include "lib/core/limits.h"

namespace fanmill::cli {

absl::StatusOr<Got> GroupedSource::Next(Duration timeout, std::vector<std::string_view>& values) {
  if (std::exchange(given_, false)) {
    bytes_.clear();
    ends_.clear();
    taken_bytes_ = 0;
  }
  while (ends_.size() < per_task_) {
    const absl::StatusOr<Got> got =
        std::exchange(waits_, false) ? Got::kOne : source_->Next(timeout, one_);
    if (!got.ok() || *got == Got::kNothingYet) return got;
    if (*got == Got::kEnd && ends_.empty()) return Got::kEnd;
    if (*got == Got::kEnd) break;
    taken_bytes_ += ShellQuote(one_[0]).size() + 1 + sizeof(char*);
    waits_ = taken_bytes_ > room_bytes_ && !ends_.empty();
    if (waits_) break;
    bytes_ += one_[0];
    ends_.push_back(bytes_.size());
    if (bytes_.size() > kTaskPayloadBytesMax) {
      return absl::InvalidArgumentError(
          absl::StrCat(Where(), ": with this value, the values of the task exceed ",
                       kTaskPayloadBytesMax, " bytes; use a smaller -n"));
    }
  }
  values.clear();
  size_t begin = 0;
  for (const size_t end : ends_) {
    values.push_back(std::string_view(bytes_).substr(begin, end - begin));
    begin = end;
  }
  given_ = true;
  return Got::kOne;
}

}  // namespace fanmill::cli
