// The bytes of a record in a remote folder: a line with the format's number, and then rows as in a
// RowLog. Any program with a key may have written them.
#ifndef FANMILL_PIPELINE_GRAPH_SHARED_FORMAT_H_
#define FANMILL_PIPELINE_GRAPH_SHARED_FORMAT_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "proto/pipeline.pb.h"

namespace fanmill::pipeline {

namespace rows = ::fanmill::v1::pipeline;

inline constexpr std::string_view kSharedHead = "fanmill successes 1\n";
inline constexpr uint64_t kSharedBytesMax = 256 << 20;  // of all records in one folder

// Returns the serialised successes, which are all valid. kFailedPrecondition: the format is newer.
// kDataLoss: the bytes are damaged.
absl::StatusOr<std::vector<std::string_view>> ParseShared(std::string_view bytes);

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_SHARED_FORMAT_H_
