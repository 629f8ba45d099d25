// UsageMeter decides how much CPU time and memory each attempt has used. It has two sources, and
// the larger figure counts. R160
//
// - The rusage of the first process. It lacks the children that were not waited for, as after a
//   timeout. Its peak is that of the largest process, and is at least the worker's own peak: the
//   child has the worker's memory until its exec. Only a higher peak says anything about the task.
// - Samples of all its processes, once a second from the age of one second on. They may block, so
//   the thread of MemoryWatch takes them. Costly samples are taken more rarely.
#ifndef FANMILL_WORKER_EXEC_USAGE_METER_H_
#define FANMILL_WORKER_EXEC_USAGE_METER_H_

#include <sys/resource.h>
#include <sys/types.h>

#include <cstdint>
#include <vector>

#include "lib/core/instant.h"
#include "worker/exec/memory_watch.h"
#include "worker/process/tree_usage.h"

namespace fanmill {

class UsageMeter {
 public:
  UsageMeter(uint32_t slots, MemoryWatch& watch) : watch_(watch), attempts_(slots) {}

  // `pid` is the attempt's first process, a child of this process.
  void Begin(uint32_t slot, pid_t pid, Instant now);
  // The first process was reaped with this rusage. The CPU time of the result is never 0.
  AttemptUsage End(uint32_t slot, const rusage& reaped);

  // Call SampleDue at NextDeadline. It returns at once.
  void SampleDue(Instant now);
  Instant NextDeadline() const { return due_; }

 private:
  struct Attempt {
    pid_t pid = 0;
    Instant began{};
    Instant due = kNever;  // of its next sample; kNever: the slot has no attempt
    AttemptUsage usage;
    bool is_requested = false;  // the thread has a request of the slot, maybe of an earlier attempt
  };

  void TakeSamples();
  bool IsAboveOwnPeak(uint64_t kib);

  MemoryWatch& watch_;
  std::vector<Attempt> attempts_;  // by slot
  Instant due_ = kNever;
  uint64_t own_peak_kib_ = 0;  // at the last look
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_USAGE_METER_H_
