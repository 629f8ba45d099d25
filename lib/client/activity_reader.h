// Asks the ventilator what the workers are running. R146
#ifndef FANMILL_LIB_CLIENT_ACTIVITY_READER_H_
#define FANMILL_LIB_CLIENT_ACTIVITY_READER_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "lib/client/cluster.h"

namespace fanmill::client {

// Waits at most for the cluster's patience. `cluster_id` receives the id of the cluster.
absl::StatusOr<pb::ActivityReply> ReadActivity(Cluster& cluster, pb::ActivityRequest request = {},
                                               uint64_t* cluster_id = nullptr);

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_ACTIVITY_READER_H_
