// The times of a spec, in a range that is safe to calculate with.
#ifndef FANMILL_WORKER_EXEC_SPEC_TIMES_H_
#define FANMILL_WORKER_EXEC_SPEC_TIMES_H_

#include <algorithm>
#include <cstdint>

#include "lib/core/instant.h"
#include "lib/core/local.h"

namespace fanmill {

// Returns Duration::max() if there is none.
inline Duration TimeoutOf(const pb::Spec& spec) {
  if (spec.timeout_us() == 0) return Duration::max();
  return Micros(
      static_cast<int64_t>(std::min<uint64_t>(spec.timeout_us(), Duration::max().count())));
}

inline Duration GraceOf(const pb::Spec& spec) {
  constexpr uint64_t kGraceMicrosMax = uint64_t{24} * 3600 * 1000 * 1000;
  return Micros(static_cast<int64_t>(std::min(spec.grace_us(), kGraceMicrosMax)));
}

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_SPEC_TIMES_H_
