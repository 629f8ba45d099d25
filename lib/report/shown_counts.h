// The servers count a task that its submitter has withdrawn as failed. Users see it neither as a
// task nor as a failure. R234
#ifndef FANMILL_LIB_REPORT_SHOWN_COUNTS_H_
#define FANMILL_LIB_REPORT_SHOWN_COUNTS_H_

#include <algorithm>
#include <cstdint>

#include "proto/fanmill.pb.h"

namespace fanmill {

struct ShownCounts {
  uint64_t tasks;
  uint64_t failed;
  uint64_t withdrawn;
};

// `failed` may come from a later reply than the batch.
inline ShownCounts ShownCountsOf(const v1::BatchProgress& batch, uint64_t failed) {
  const uint64_t withdrawn = std::min(batch.withdrawn(), failed);
  return {batch.tasks() - withdrawn, failed - withdrawn, withdrawn};
}
inline ShownCounts ShownCountsOf(const v1::BatchProgress& batch) {
  return ShownCountsOf(batch, batch.failed());
}

}  // namespace fanmill

#endif  // FANMILL_LIB_REPORT_SHOWN_COUNTS_H_
