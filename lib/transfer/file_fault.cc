#include "lib/transfer/file_fault.h"

#include <string>

#include "absl/strings/cord.h"

namespace fanmill {
namespace {

constexpr char kFileFaultPayload[] = "fanmill/FileFault";

absl::StatusCode StatusCodeOf(FileFault fault) {
  switch (fault) {
    case FileFault::kTask:
    case FileFault::kChanged:
      return absl::StatusCode::kInvalidArgument;
    case FileFault::kContent:
      return absl::StatusCode::kDataLoss;
    default:
      return absl::StatusCode::kUnknown;
  }
}

}  // namespace

absl::Status FileError(FileFault fault, absl::string_view message) {
  absl::Status status(StatusCodeOf(fault), message);
  status.SetPayload(kFileFaultPayload, absl::Cord(std::string(1, static_cast<char>(fault))));
  return status;
}

std::optional<FileFault> FaultOf(const absl::Status& status) {
  if (const auto payload = status.GetPayload(kFileFaultPayload))
    return static_cast<FileFault>((*payload)[0]);
  if (absl::IsInvalidArgument(status)) return FileFault::kTask;
  if (absl::IsDataLoss(status)) return FileFault::kContent;
  return std::nullopt;
}

}  // namespace fanmill
