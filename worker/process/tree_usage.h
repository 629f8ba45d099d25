// Reads from /proc how much CPU time and memory a child and its descendants use. It does not see a
// process whose parent has ended, except for a container, or one that /proc hides. R160
#ifndef FANMILL_WORKER_PROCESS_TREE_USAGE_H_
#define FANMILL_WORKER_PROCESS_TREE_USAGE_H_

#include <sys/types.h>

#include <algorithm>
#include <cstdint>
#include <vector>

#include "lib/core/instant.h"
#include "lib/os/kin.h"

namespace fanmill {

// In both fields, 0 means "not known".
struct AttemptUsage {
  Duration cpu{0};
  uint64_t peak_kib = 0;

  void RaiseTo(const AttemptUsage& other) {
    cpu = std::max(cpu, other.cpu);
    peak_kib = std::max(peak_kib, other.peak_kib);
  }
};

// Returns the CPU time of the calling thread, with which it measures the cost of its samples.
Duration ThreadCpuTime();

// Returns `before`, raised to the CPU time so far and to the resident memory at this moment. A page
// that several of the processes share counts once. The call may block, and takes time in
// proportion to their memory. It returns `before` if `child` is no child of this process.
AttemptUsage SampleTree(pid_t child, AttemptUsage before = {});

// The next two functions measure the memory that counts for --memory, in KiB: anonymous and shared
// memory. The pages of mapped files and those released by MADV_FREE do not count, because the
// kernel can drop them. R166
struct MemoryBounds {
  uint64_t least = 0;
  uint64_t most = 0;
};
// This call is quick. It reads only the kernel's counters, which do not show shared pages, and
// which include the released ones.
MemoryBounds BoundMemory(const std::vector<Kin>& processes);
// Returns the memory if it is above the limit, or else 0. A page that several of the processes
// share counts once. The call takes time in proportion to their memory.
uint64_t MemoryAbove(const std::vector<Kin>& processes, uint64_t limit_kib);

}  // namespace fanmill

#endif  // FANMILL_WORKER_PROCESS_TREE_USAGE_H_
