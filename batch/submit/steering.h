// Steering sends one SteerBatch request, and repeats it until the workers have obeyed or cannot
// obey. It waits through a restart of the ventilator. R154, R155
#ifndef FANMILL_BATCH_SUBMIT_STEERING_H_
#define FANMILL_BATCH_SUBMIT_STEERING_H_

#include <cstdint>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "lib/client/cluster.h"
#include "lib/core/range_set.h"

namespace fanmill::cli {

class Steering {
 public:
  // The cluster outlives this object.
  Steering(client::Cluster& cluster, uint32_t batch, pb::SteerBatch::Action action,
           const RangeSet& tasks = {});

  // Returns when the change is durable. Returns kFailedPrecondition if the ventilator refuses it.
  absl::Status Request();
  // Waits until the change is complete, prints the outcome, and names the workers that did not
  // confirm. Returns the exit code. REQUIRES: Request has succeeded.
  int Await(absl::FunctionRef<std::string()> outcome);

  uint32_t batch() const { return request_.batch(); }
  // Returns how many of the requested tasks are cancelled. A task that succeeds before its worker
  // stops it no longer counts.
  uint64_t tasks() const { return reply_.tasks(); }

 private:
  bool IsStuck() const;
  std::string WaitText() const;
  std::string HolderText(const pb::Holder& holder) const;

  client::Cluster& cluster_;
  pb::SteerBatch request_;
  pb::Steered reply_;  // the last one without an error
};

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_SUBMIT_STEERING_H_
