#include "ventilator/batch/estimates.h"

#include <algorithm>

#include "lib/core/limits.h"
#include "lib/core/range_set.h"

namespace fanmill::ventilator {
namespace {

constexpr uint64_t kLongUs = 60'000'000;
constexpr uint64_t kCostUsMax = UINT64_MAX / kEstimatesMax;  // Their sum has to fit.

}  // namespace

Estimates::Estimates(const v1::Estimates& message) {
  RangeSet tasks;
  RangeSet::Unpack(message.tasks(), kTasksPerBatchMax, &tasks);
  entries_.reserve(tasks.size());
  for (int index = 0; const auto& [begin, end] : tasks.ranges()) {
    for (uint64_t task = begin; task < end; ++task, ++index) {
      entries_.push_back({task, std::min(message.rank_us(index), kDurationMax),
                          std::min(message.cost_us(index), kCostUsMax)});
    }
  }
}

const Estimates::Entry* Estimates::Search(uint64_t task) const {
  const auto found = std::ranges::lower_bound(entries_, task, {}, &Entry::task);
  return found != entries_.end() && found->task == task ? &*found : nullptr;
}

// A long task fills only one place, so it must not make many short ones look long.
uint64_t Estimates::MeanUs(const TaskStates& states, uint64_t accepted) const {
  uint64_t count = 0;
  uint64_t sum = 0;
  uint64_t capped_sum = 0;
  for (const Entry& entry : entries_) {
    if (entry.cost_us == 0 || entry.task >= accepted || states.IsTerminal(entry.task)) continue;
    ++count;
    sum += entry.cost_us;
    capped_sum += std::min(entry.cost_us, kLongUs);
  }
  if (count == 0) return 0;
  const bool are_all_long = capped_sum == count * kLongUs;
  return (are_all_long ? sum : capped_sum) / count;
}

}  // namespace fanmill::ventilator
