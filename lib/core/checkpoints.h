// The pace of a batch's checkpoints, on which the worker and the ventilator have to agree. R294
#ifndef FANMILL_LIB_CORE_CHECKPOINTS_H_
#define FANMILL_LIB_CORE_CHECKPOINTS_H_

#include <algorithm>

#include "lib/core/instant.h"
#include "lib/core/limits.h"
#include "proto/fanmill.pb.h"

namespace fanmill {

inline Duration CheckpointInterval(const v1::Spec& spec) {
  const uint64_t every_us = spec.files().checkpoints().every_us();
  return every_us == 0 ? Seconds(60) : Micros(std::min(every_us, kDurationMax));
}

// Returns the time after which an attempt has probably saved some progress, or Duration::max().
inline Duration ProgressTime(const v1::Spec& spec) {
  return spec.files().has_checkpoints() ? 2 * CheckpointInterval(spec) : Duration::max();
}

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_CHECKPOINTS_H_
