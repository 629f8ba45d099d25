// Waits for news of a batch, a cancel or a shutdown by polling the controller. Reads no results.
#ifndef FANMILL_LIB_CLIENT_AWAIT_H_
#define FANMILL_LIB_CLIENT_AWAIT_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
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

// Shortens the patience while it exists, for requests that the caller can do without. The default
// exceeds the time for which the controller lets a report wait for the sink.
class BriefPatience {
 public:
  explicit BriefPatience(Cluster& cluster, Duration patience = Seconds(2));
  BriefPatience(const BriefPatience&) = delete;
  BriefPatience& operator=(const BriefPatience&) = delete;
  ~BriefPatience() { cluster_.SetPatience(before_); }

 private:
  Cluster& cluster_;
  const Duration before_;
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

// The controller shows an end only after its commit (R97), but a reader of the sink has seen it
// before. If `status` has such batches, this waits some seconds at most, and updates a few of them.
void AwaitRecordedEnds(Cluster& cluster, pb::CommandReply& status);

// Returns the report. If the batch has just ended, waits some seconds at most for that commit and
// for the last accounts of the workers.
// `ended`: the caller knows of the end, which may reach the controller a little later.
absl::StatusOr<pb::BatchReport> AwaitReport(Cluster& cluster, uint32_t batch, bool ended = false);

// Cancels a batch that the controller may not know yet. It does not wait for the receipts.
absl::Status CancelNew(Cluster& cluster, uint32_t batch);

// Cancels the batch, and returns the reply that is `done`. Returns the last reply if that takes
// much longer than the batch's grace, which it reads from the ventilator unless it is given. It
// keeps waiting while a live worker may be uploading the files of a stopped task. `on_still`
// receives each reason for a long wait once.
absl::StatusOr<pb::CommandReply> CancelAndAwait(
    Cluster& cluster, uint32_t batch, const std::function<void(const std::string&)>& on_still,
    std::optional<Duration> grace = {});

// Receives each reply, also the last. Returns false to stop waiting.
using ReplyObserver = std::function<bool(const pb::CommandReply&)>;

// Shuts the cluster down, and returns the reply that is `done` or at which the observer stops.
absl::StatusOr<pb::CommandReply> ShutDownAndAwait(Cluster& cluster, bool now,
                                                  const ReplyObserver& observer);

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_AWAIT_H_
