// Reads the run times of a batch's tasks from the sink. This does not count as reading the results,
// so the sink deletes nothing because of it. A batch that still runs gives the times that it has.
#ifndef FANMILL_CLI_BATCH_MEASURED_TIMES_H_
#define FANMILL_CLI_BATCH_MEASURED_TIMES_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "batch/input/run_times.h"
#include "lib/client/cluster.h"
#include "lib/core/instant.h"
#include "lib/core/range_set.h"

namespace fanmill::cli {

struct MeasuredTime {
  uint64_t task = 0;
  Duration run{0};
  bool ok = false;
};

// Returns the times of the tasks at these positions that have ended, in the order of the tasks.
absl::StatusOr<std::vector<MeasuredTime>> ReadMeasuredTimes(client::Cluster& cluster,
                                                            uint32_t batch, const RangeSet& tasks);

// Returns the times of the batch that `word` names, with the values of their tasks.
absl::StatusOr<RunTimes> ReadRunTimes(client::Cluster& cluster, const std::string& word);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_MEASURED_TIMES_H_
