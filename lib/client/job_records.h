// Reads the controller's records of the jobs of sbatch. R245
#pragma once

#include <vector>

#include "absl/status/statusor.h"
#include "lib/client/cluster.h"

namespace fanmill::client {

// Returns all pages. It waits for the expected jobs, at most for the cluster's patience.
absl::StatusOr<std::vector<pb::JobRecord>> ReadJobRecords(Cluster& cluster,
                                                          const pb::JobsRequest& request = {});

}  // namespace fanmill::client
