// CpuPool chooses the CPUs of pinned tasks. It never refuses a task: with more slots than CPUs,
// tasks share the least used ones. It knows nothing of unpinned tasks. R243
#ifndef FANMILL_WORKER_CPU_POOL_H_
#define FANMILL_WORKER_CPU_POOL_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "lib/core/local.h"

namespace fanmill::worker {

class CpuPool {
 public:
  using Ids = std::vector<uint32_t>;  // ascending

  explicit CpuPool(uint32_t slots) : slots_(slots) {}

  // Later tasks get these CPUs. Running tasks keep theirs, and still count.
  void Set(std::vector<LogicalCpu> cpus);
  // Returns `count` CPUs, or all if there are fewer. Only a task that is wider than the worker's
  // own part gets CPUs outside it.
  Ids Take(uint32_t count);
  // Other CPUs would restart the slot's tools, so it takes their last ones if those have room.
  Ids TakeForTool(uint32_t slot, uint32_t count);
  void Release(const Ids& ids);

  size_t Load() const;  // Returns the sum of the CPUs that the tasks hold.

 private:
  const uint32_t slots_;
  std::vector<LogicalCpu> cpus_;
  uint32_t even_load_ = 1;       // the tasks on each CPU when all slots are pinned, rounded up
  std::vector<uint32_t> tasks_;  // by the id of a CPU
  std::vector<Ids> of_tools_;    // by slot
};

}  // namespace fanmill::worker

#endif  // FANMILL_WORKER_CPU_POOL_H_
