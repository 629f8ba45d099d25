// Compares the speeds of the workers of a batch. A worker is slow only if chance cannot explain its
// distance to the typical worker.
#ifndef FANMILL_LIB_REPORT_SLOW_WORKERS_H_
#define FANMILL_LIB_REPORT_SLOW_WORKERS_H_

#include <cstdint>
#include <map>

#include "lib/core/sketch.h"
#include "lib/report/timing_report.h"
#include "proto/details.pb.h"

namespace fanmill {

inline constexpr double kSlowFrom = 1.25;

struct WorkerSpeed {
  // Its successful tasks have these run times, or with ComparesCosts these ratios to their declared
  // costs. Both are in millionths.
  Sketch times;
  bool is_comparable = true;  // false: its tasks may differ from those of the other workers
  double slowness = 1;        // above 1 if it needed clearly longer than the other workers
};

// Returns true if most tasks have a declared cost.
bool ComparesCosts(const pb::BatchReport& report, const pb::BatchDetails& details);

// Returns the speeds by the numbers of the workers.
std::map<uint32_t, WorkerSpeed> SpeedsOf(const pb::BatchReport& report,
                                         const pb::BatchDetails& details);

}  // namespace fanmill

#endif  // FANMILL_LIB_REPORT_SLOW_WORKERS_H_
