// Waits for news of a batch by polling the controller. Reads no results.
#ifndef FANMILL_LIB_CLIENT_AWAIT_H_
#define FANMILL_LIB_CLIENT_AWAIT_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <utility>

#include "absl/status/statusor.h"
#include "lib/client/cluster.h"
#include "lib/client/outage.h"

namespace fanmill::client {

// A wait that is shorter than this needs no explanation.
inline constexpr Duration kStillAfter = Seconds(1);
// How long the controller may take to learn of a batch that the ventilator has opened.
inline constexpr Duration kNewBatchDelayMax = Seconds(5);

// A poll interval that doubles from 1 ms to 50 ms.
class EverLonger {
 public:
  Duration Next() { return std::exchange(next_, std::min(next_ * 2, Millis(50))); }

 private:
  Duration next_ = Millis(1);
};

// Receives the explanations of a long wait. Both functions are required.
struct WaitObserver {
  std::function<void(const pb::BatchProgress&)> on_still;  // its `waiting` has the reason
  Outage::Callback on_outage;
};

// Waits until the controller knows a batch that was just opened.
absl::Status AwaitKnown(Cluster& cluster, uint32_t batch);

// Returns the status of a batch that another process may just have opened. If the controller does
// not know the batch, this waits only if the ventilator has it.
absl::StatusOr<BatchStatus> StatusOfNew(Cluster& cluster, uint32_t batch);

// Returns the status of the batch when it has ended, or the last known one when `stop` returns
// true. Waits through outages of the controller. kFailedPrecondition: the cluster was shut down.
absl::StatusOr<BatchStatus> AwaitEnd(Cluster& cluster, uint32_t batch, const WaitObserver& observer,
                                     const std::function<bool()>& stop);

// Returns the report. If the batch has just ended, waits for the last accounts of the workers.
// `ended`: the caller knows of the end, which may reach the controller a little later.
absl::StatusOr<pb::BatchReport> AwaitReport(Cluster& cluster, uint32_t batch, bool ended = false);

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_AWAIT_H_
