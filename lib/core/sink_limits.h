// The ranges of --disk and --keep, which both fanmill-sink and `fanmill up` check.
#ifndef FANMILL_LIB_CORE_SINK_LIMITS_H_
#define FANMILL_LIB_CORE_SINK_LIMITS_H_

#include <cstdint>

namespace fanmill {

// Each row of results must fit, and so must some of every worker's.
inline constexpr uint64_t kSinkDiskMin = 16 << 20;
inline constexpr uint64_t kSinkDiskMax = uint64_t{1} << 40;
inline constexpr uint64_t kSinkBatchesMax = 100'000;

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_SINK_LIMITS_H_
