// BatchLog: the batches that the drivers of a pipeline have opened on a cluster, and their tasks.
// With it, the next driver adopts the tasks that are under way. Thread-safe.
#ifndef FANMILL_PIPELINE_DRIVER_BATCH_LOG_H_
#define FANMILL_PIPELINE_DRIVER_BATCH_LOG_H_

#include <cstdint>
#include <deque>
#include <mutex>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/client/batch_writer.h"
#include "pipeline/graph/record.h"

namespace fanmill::pipeline {

class BatchLog {
 public:
  explicit BatchLog(std::string path) : log_(std::move(path)) {}

  // Returns one merged row for each batch of this cluster, the oldest first. It numbers a batch
  // whose driver has died while it opened it.
  absl::StatusOr<std::deque<rows::BatchRow>> Open(client::Cluster& cluster);
  absl::Status Add(client::BatchToken token, rows::BatchRow row, bool is_synced = false);

 private:
  std::mutex mutex_;
  RowLog log_;
};

// Closes the batch to further tasks. Returns their number, or UINT64_MAX if it has ended.
absl::StatusOr<uint64_t> SealAsItIs(client::Cluster& cluster, uint32_t batch);

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_DRIVER_BATCH_LOG_H_
