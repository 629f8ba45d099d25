// Turns the statuses of lib/client into the exceptions of the public library.
#ifndef FANMILL_LIB_API_ERRORS_H_
#define FANMILL_LIB_API_ERRORS_H_

#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "fanmill/client.h"
#include "lib/core/printable.h"

namespace fanmill::client {

inline constexpr size_t kMessageBytesMax = 2000;

inline Error::Kind KindOf(const absl::Status& status) {
  if (absl::IsInvalidArgument(status)) return Error::Kind::kInvalid;
  if (absl::IsUnavailable(status)) return Error::Kind::kUnreachable;
  if (absl::IsNotFound(status)) return Error::Kind::kNotFound;
  if (absl::IsDataLoss(status)) return Error::Kind::kDataLost;
  return Error::Kind::kRefused;
}

inline void OrThrow(const absl::Status& status) {
  if (status.ok()) return;
  throw Error(KindOf(status), Printable(std::string(status.message()), kMessageBytesMax));
}

template <class Value>
Value OrThrow(absl::StatusOr<Value>&& value) {
  OrThrow(value.status());
  return *std::move(value);
}

[[noreturn]] inline void ThrowInvalid(const std::string& message) {
  throw Error(Error::Kind::kInvalid, message);
}

}  // namespace fanmill::client

#endif  // FANMILL_LIB_API_ERRORS_H_
