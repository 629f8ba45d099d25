// Padding makes a probe large, so that it finds a network that loses large packets. It is a field
// that no message defines, so every version skips it. R138
#ifndef FANMILL_LIB_CORE_PADDING_H_
#define FANMILL_LIB_CORE_PADDING_H_

#include <google/protobuf/message_lite.h>

#include <cstddef>
#include <string>

#include "lib/core/check.h"

namespace fanmill::doctor {

// A Probe or a ProbeRequest without padding is smaller than this.
inline constexpr size_t kPaddedBytesMin = 128;
// A probe of this size fills a whole packet, also with jumbo frames.
inline constexpr size_t kLargeProbeBytes = 16'000;

// REQUIRES: `bytes` is from 128 to 16,383, so that its varint has two bytes.
inline void Pad(google::protobuf::MessageLite& message, size_t bytes) {
  std::string field = "\xfa\x7f";  // the tag of field 2047, of type bytes
  field += static_cast<char>(0x80 | (bytes & 0x7f));
  field += static_cast<char>(bytes >> 7);
  field.append(bytes, '\0');
  const bool is_merged = message.MergeFromString(field);
  FANMILL_CHECK(is_merged);
}

inline bool IsPadded(const google::protobuf::MessageLite& message) {
  return message.ByteSizeLong() >= kPaddedBytesMin;
}

}  // namespace fanmill::doctor

#endif  // FANMILL_LIB_CORE_PADDING_H_
