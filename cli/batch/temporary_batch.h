// TemporaryBatch: ends the wait for the batch of a temporary cluster, which no other command can
// steer. It fails if no worker suits the batch, and stops it if files cannot be delivered.
#ifndef FANMILL_CLI_BATCH_TEMPORARY_BATCH_H_
#define FANMILL_CLI_BATCH_TEMPORARY_BATCH_H_

#include <cstdint>

#include "absl/status/status.h"
#include "batch/output/follow.h"

namespace fanmill::cli {

class TemporaryBatch {
 public:
  // Adds its functions to the watch, whose thread alone uses the cluster.
  // REQUIRES: the watch has `files` and `on_result`.
  TemporaryBatch(client::Cluster& cluster, uint32_t batch, Watch& watch);
  TemporaryBatch(const TemporaryBatch&) = delete;

 private:
  absl::Status OnIdle();
  absl::Status CheckWorkers(const pb::CommandReply& status);

  client::Cluster& cluster_;
  const uint32_t batch_;
  bool is_paused_ = false;
  bool has_stopped_ = false;  // It is paused, and no task runs.
  Instant look_at_{};
  Instant unsuited_since_ = kNever;
};

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_TEMPORARY_BATCH_H_
