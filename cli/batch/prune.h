// Asks the sink about the results of a batch, without reading them.
#pragma once

#include <cstdint>

#include "absl/status/statusor.h"
#include "lib/client/cluster.h"

namespace fanmill::cli {

// The reply has `is_read`, or else the `error` and perhaps `pruned_by`. R109
absl::StatusOr<pb::ReadReply> AskAboutResults(client::Cluster& cluster, uint32_t batch);

}  // namespace fanmill::cli
