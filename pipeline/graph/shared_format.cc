#include "pipeline/graph/shared_format.h"

#include <sys/stat.h>

#include <algorithm>

#include "lib/files/paths.h"
#include "pipeline/file/digest.h"
#include "pipeline/graph/row_log.h"

namespace fanmill::pipeline {
namespace {

constexpr size_t kSampleBytesMax = 1000;

bool IsValidProduct(const rows::SharedSuccess::Product& product) {
  std::string_view path = product.path();
  if (path.ends_with('/')) path.remove_suffix(1);
  return IsCleanPath(path) && product.digest().size() == sizeof(Digest) &&
         product.mode() <= ACCESSPERMS;
}

bool IsValidSuccess(const rows::SharedSuccess& success) {
  return success.key().size() == sizeof(Digest) && success.identity() != 0 &&
         IsRecordedTime(success.run_us()) && IsRecordedTime(success.end_unix_us()) &&
         success.sample().size() <= kSampleBytesMax &&
         std::ranges::all_of(success.products(), IsValidProduct);
}

}  // namespace

absl::StatusOr<std::vector<std::string_view>> ParseShared(std::string_view bytes) {
  if (RowLog::HasOtherNumber(bytes, kSharedHead))
    return absl::FailedPreconditionError("it is from a newer version of Fanmill");
  std::vector<std::string_view> found;
  rows::SharedSuccess success;
  bool is_valid = bytes.starts_with(kSharedHead);
  const auto take = [&](std::string_view row) {
    is_valid = is_valid && success.ParseFromArray(row.data(), static_cast<int>(row.size())) &&
               IsValidSuccess(success);
    found.push_back(row);
  };
  if (is_valid && RowLog::Split(bytes.substr(kSharedHead.size()), take).empty() && is_valid)
    return found;
  return absl::DataLossError("it is damaged");
}

}  // namespace fanmill::pipeline
