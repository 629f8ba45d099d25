// TaskCosts: estimates how long the tasks of one batch run, from their declared costs or else from
// the run times that workers report.
#ifndef FANMILL_VENTILATOR_BATCH_TASK_COSTS_H_
#define FANMILL_VENTILATOR_BATCH_TASK_COSTS_H_

#include <algorithm>
#include <cstdint>

#include "lib/core/instant.h"
#include "lib/core/limits.h"
#include "ventilator/batch/fresh_tasks.h"

namespace fanmill::ventilator {

class TaskCosts {
 public:
  // `progress` is the batch's ProgressTime.
  TaskCosts(const PayloadBlocks& blocks, const FreshTasks& fresh, Duration progress)
      : blocks_(blocks), fresh_(fresh), progress_(progress) {}

  // These ran so long, in sum.
  void Learn(uint64_t tasks, uint64_t run_us) {
    if (tasks == 0 || tasks > kTasksPerBatchMax || run_us > UINT64_MAX / 1000) return;
    const uint64_t sample = std::max(run_us * 1000 / tasks, kCostNsMin);
    // In quarters: the newest word counts for one.
    learned_ns_ = learned_ns_ == 0 ? sample : learned_ns_ - learned_ns_ / 4 + sample / 4;
    short_in_a_row_ = sample <= kShortNsMax ? short_in_a_row_ + tasks : 0;
    chunk_max_ = std::min<uint64_t>(chunk_max_ * kChunkGrowth, kTasksPerChunkMax);
  }
  // Declared, else learned, else 0.
  // Of a task that a worker brought back and nobody has added again, nothing is known. R113
  uint64_t CostNs(uint64_t task) const {
    const uint64_t declared = task < blocks_.size() ? blocks_.CostUs(task) : 0;
    return declared != 0 ? std::min(declared, kCostUsMax) * 1000 : learned_ns_;
  }
  // Returns the time that a worker must have left for the task. An estimate only lowers the mean,
  // which comes from the longest tasks. A task with checkpoints need not end in time. R168, R221
  uint64_t TimeWantedNs(uint64_t task) const {
    const Estimates::Entry* estimate = blocks_.estimates().Find(task);
    const bool counts = estimate != nullptr && estimate->cost_us != 0 && blocks_.CostUs(task) == 0;
    const uint64_t ns = counts ? std::min(learned_ns_, estimate->cost_us * 1000) : CostNs(task);
    return MayResume() ? std::min<uint64_t>(ns, progress_.count() * 1000) : ns;
  }
  bool MayResume() const { return progress_ != Duration::max(); }
  // Of `left` tasks: the sum in the look-ahead, and what is not there as if each took so long.
  double LeftNs(uint64_t left, uint64_t cost_ns) const {
    const bool known = blocks_.times_vary() && fresh_.FitsLookAhead();
    const uint64_t others = left - (known ? fresh_.ahead().size() : 0);
    const double sum_ns = known ? static_cast<double>(fresh_.ahead().cost_us()) * 1000 : 0;
    return sum_ns + static_cast<double>(others) * static_cast<double>(cost_ns);
  }
  uint64_t learned_ns() const { return learned_ns_; }  // mean run time of a task; 0: unknown
  uint64_t chunk_max() const { return chunk_max_; }    // grows while costs prove small
  // Returns true if many tasks have ended since the last report of a long run time. R208
  bool HasProvedShort() const { return short_in_a_row_ >= kShortInARowMin; }

 private:
  static constexpr uint64_t kCostNsMin = 100;  // what costs nothing measurable costs this
  // The cost of a whole chunk has to fit into 64 bits.
  static constexpr uint64_t kCostUsMax = UINT64_MAX / 1000 / kTasksPerChunkMax;
  static constexpr uint64_t kChunkGrowth = 4;
  static constexpr uint64_t kShortNsMax = 20'000'000;
  static constexpr uint64_t kShortInARowMin = 32;

  const PayloadBlocks& blocks_;
  const FreshTasks& fresh_;
  const Duration progress_;
  uint64_t learned_ns_ = 0;
  uint64_t chunk_max_ = 1;
  uint64_t short_in_a_row_ = 0;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_BATCH_TASK_COSTS_H_
