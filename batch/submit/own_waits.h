// OwnWaits: the time that this command has needed to send the files of a batch, and to deliver its
// results. No server can measure it, so the command adds it to the report. R275
#ifndef FANMILL_BATCH_SUBMIT_OWN_WAITS_H_
#define FANMILL_BATCH_SUBMIT_OWN_WAITS_H_

#include <cstdint>

#include "batch/output/follow.h"
#include "lib/client/cluster.h"
#include "lib/transfer/thread_waits.h"

namespace fanmill::cli {

// Short waits cause no request. The figures are only advice, so a failed request is no error.
class OwnWaits {
 public:
  void OnSealed(client::Cluster& cluster, uint32_t batch, const ThreadWaits& sending);
  // It also prints a notice if the waits have prolonged the command by much.
  void OnDelivered(client::Cluster& cluster, uint32_t batch, const Backlog& backlog);

 private:
  void MeasureDelivery(client::Cluster& cluster, uint32_t batch, const Backlog& backlog);
  absl::StatusOr<pb::BatchReport> Send(client::Cluster& cluster, uint32_t batch);

  pb::SubmitterWaits waits_;
};

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_SUBMIT_OWN_WAITS_H_
