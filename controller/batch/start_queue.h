// StartQueue: holds the batches that cannot start yet, so that they cost no time while they wait.
// A batch waits for the command START, for earlier batches, or in a line with the batches that
// differ from it only in their tasks. The queue does not decide when a batch starts. R173
#ifndef FANMILL_CONTROLLER_BATCH_START_QUEUE_H_
#define FANMILL_CONTROLLER_BATCH_START_QUEUE_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "controller/batch/batch_life.h"
#include "lib/core/range_set.h"
#include "lib/core/suits.h"

namespace fanmill::control {

// The lines of an owner are sorted by their priority, the highest first.
struct Line {
  std::string owner;
  int32_t rank = 0;  // It is the negative priority.
  Needs needs;
  uint32_t min_workers = 0;
  bool is_paused = false;
  uint32_t only_batch = 0;  // A batch with a start timeout has its own line.

  auto operator<=>(const Line&) const = default;
};

Line LineOf(const Batch& batch);

class StartQueue {
 public:
  using Batches = std::map<uint32_t, Batch>;

  // Takes the batch out of `active`. It joins its line unless it is held or has `awaited` batches.
  void Park(Batches& active, uint32_t id, const std::vector<uint32_t>& awaited);
  // Moves the batch back if it is here.
  void Wake(Batches& active, uint32_t id);
  // Wakes the batches that await this one.
  void WakeFollowers(Batches& active, uint32_t earlier);
  // Leaves these batches to WakeReleased instead.
  void ReleaseFollowers(uint32_t earlier);
  void WakeReleased(Batches& active, size_t most);
  bool has_released() const { return !released_.empty(); }

  const Batches& batches() const { return batches_; }
  const RangeSet& numbers() const { return numbers_; }
  const std::map<Line, std::set<uint32_t>>& lines() const { return lines_; }

 private:
  Batches batches_;
  RangeSet numbers_;
  std::map<Line, std::set<uint32_t>> lines_;
  // The key is the earlier batch. A follower may have left the queue meanwhile.
  std::map<uint32_t, std::set<uint32_t>> followers_;
  std::set<uint32_t> released_;
};

}  // namespace fanmill::control

#endif  // FANMILL_CONTROLLER_BATCH_START_QUEUE_H_
