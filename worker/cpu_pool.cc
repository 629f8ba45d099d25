#include "worker/cpu_pool.h"

#include <algorithm>
#include <numeric>
#include <tuple>
#include <utility>

namespace fanmill::worker {

void CpuPool::Set(std::vector<LogicalCpu> cpus) {
  cpus_ = std::move(cpus);
  of_tools_.assign(slots_, {});
  uint32_t own = 0;
  for (const LogicalCpu& cpu : cpus_) {
    if (cpu.is_own) ++own;
    // Take uses this size for its tables of cores and nodes too.
    const size_t largest = std::max({cpu.id, cpu.core, cpu.node});
    if (largest >= tasks_.size()) tasks_.resize(largest + 1);
  }
  even_load_ = (slots_ - 1) / std::max(own, 1u) + 1;
}

CpuPool::Ids CpuPool::Take(uint32_t count) {
  std::vector<int> room_of_node(tasks_.size());
  std::vector<uint32_t> load_of_core(tasks_.size());
  for (const LogicalCpu& cpu : cpus_) {
    if (cpu.is_own) room_of_node[cpu.node] += 1 - static_cast<int>(tasks_[cpu.id]);
    load_of_core[cpu.core] += tasks_[cpu.id];
  }
  // Among the least used CPUs, the task fills the emptiest node, and there the emptiest cores.
  const auto rank = [&](const LogicalCpu& cpu) {
    return std::tuple(!cpu.is_own, tasks_[cpu.id], -room_of_node[cpu.node], cpu.node,
                      load_of_core[cpu.core], cpu.core, cpu.id);
  };
  Ids ids(std::min<size_t>(count, cpus_.size()));
  const auto chosen_end = cpus_.begin() + std::ssize(ids);
  std::ranges::partial_sort(cpus_, chosen_end, {}, rank);
  std::ranges::transform(cpus_.begin(), chosen_end, ids.begin(), &LogicalCpu::id);
  std::ranges::sort(ids);
  for (const uint32_t id : ids) ++tasks_[id];
  return ids;
}

CpuPool::Ids CpuPool::TakeForTool(uint32_t slot, uint32_t count) {
  if (cpus_.empty()) return {};
  Ids& last = of_tools_[slot];
  if (last.size() == count &&
      std::ranges::all_of(last, [&](uint32_t id) { return tasks_[id] < even_load_; })) {
    for (const uint32_t id : last) ++tasks_[id];
  } else {
    last = Take(count);
  }
  return last;
}

void CpuPool::Release(const Ids& ids) {
  for (const uint32_t id : ids) --tasks_[id];
}

size_t CpuPool::Load() const { return std::accumulate(tasks_.begin(), tasks_.end(), size_t{0}); }

}  // namespace fanmill::worker
