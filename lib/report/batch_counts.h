// BatchCounts: the counts of a batch as all views show them. The servers count a task that its
// submitter has withdrawn as failed. Users see it neither as a task nor as a failure. R234
#ifndef FANMILL_LIB_REPORT_BATCH_COUNTS_H_
#define FANMILL_LIB_REPORT_BATCH_COUNTS_H_

#include <algorithm>
#include <cstdint>

#include "proto/fanmill.pb.h"

namespace fanmill {

// Each ended task is in exactly one of the last four counts.
struct BatchCounts {
  uint64_t tasks = 0;  // ended or not, without the withdrawn ones
  uint64_t ok = 0;
  uint64_t failed = 0;     // This includes the tasks that were cancelled singly. R154
  uint64_t cancelled = 0;  // with the whole batch
  uint64_t withdrawn = 0;

  uint64_t finished() const { return ok + failed; }
};

// `Totals` is a BatchProgress or a BatchSummary. The ventilator counts a withdrawal before the task
// has its end, so `withdrawn` may be ahead of the totals.
template <class Totals>
BatchCounts CountsOf(const Totals& totals, uint64_t withdrawn) {
  withdrawn = std::min(withdrawn, totals.failed());
  return {.tasks = totals.tasks() - std::min(totals.tasks(), withdrawn),
          .ok = totals.ok(),
          .failed = totals.failed() - withdrawn,
          .cancelled = totals.cancelled_tasks(),
          .withdrawn = withdrawn};
}

inline BatchCounts CountsOf(const v1::BatchProgress& progress) {
  return CountsOf(progress, progress.withdrawn());
}

inline BatchCounts CountsOf(const v1::BatchReport& report) {
  BatchCounts counts = CountsOf(report.summary(), report.withdrawn());
  // The sink learns the number of tasks only with the seal.
  counts.tasks = std::max(counts.tasks, counts.finished() + counts.cancelled);
  return counts;
}

}  // namespace fanmill

#endif  // FANMILL_LIB_REPORT_BATCH_COUNTS_H_
