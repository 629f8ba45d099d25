// TaskStops kills the processes that stopped attempts and batches have left behind, and decides
// when each stop is complete. The caller signals and reaps the first process of each task.
#ifndef FANMILL_WORKER_EXEC_TASK_STOPS_H_
#define FANMILL_WORKER_EXEC_TASK_STOPS_H_

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "lib/core/instant.h"
#include "worker/process/descendants.h"
#include "worker/process/leftovers.h"

namespace fanmill {

class TaskStops {
 public:
  struct SweptSlot {
    uint32_t slot;
    int left;  // processes that could not be killed
  };
  struct SweptBatch {
    uint32_t batch;
    int left;
    int requests;  // Each needs a reply.
  };
  using OnLeftovers = std::function<void(std::vector<Leftover>)>;

  // `on_leftovers` receives the processes that a stop of all batches finds. It may be empty.
  explicit TaskStops(OnLeftovers on_leftovers) : on_leftovers_(std::move(on_leftovers)) {}

  // The batch 0 stands for all batches.
  void AddBatch(uint32_t batch);
  // The slot of a cancelled attempt waits for the sweep. After a timeout, the slot goes on.
  void AddAttempt(Sweep sweep, std::optional<uint32_t> waiting_slot = std::nullopt);
  // Returns the sweep that covers the batch, or null if the batch is not being stopped.
  Sweep* SweepOf(uint32_t batch);
  bool HasBatches() const { return !batches_.empty(); }

  // Returns true between two rounds. A round reads all descendants, so not every event starts one.
  bool IsResting() const;
  // A round consists of these two calls. Both return the stops that are complete.
  std::vector<SweptSlot> SweepAttempts();
  std::vector<SweptBatch> SweepBatches(absl::FunctionRef<bool(uint32_t batch)> has_ended);

  Instant NextDeadline() const { return next_round_; }
  void ExtendDeadlines(Duration pause);

 private:
  struct Attempt {
    Sweep sweep;
    std::optional<uint32_t> slot;
  };
  struct Batch {
    Sweep sweep;
    int requests = 0;
    bool has_begun = false;
  };

  bool Pass(uint32_t number, Batch& batch);

  const OnLeftovers on_leftovers_;
  std::list<Attempt> attempts_;
  std::map<uint32_t, Batch> batches_;
  Instant next_round_ = kNever;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_TASK_STOPS_H_
