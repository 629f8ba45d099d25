// UsageMeter decides how much CPU time and memory each attempt has used. It has two sources, and
// the larger figure counts. R160
//
// - The rusage of the first process. It lacks the children that were not waited for, as after a
//   timeout. Its peak is that of the largest process, and is at least the worker's own peak: the
//   child has the worker's memory until its exec. Only a higher peak says anything about the task.
// - Samples of all its processes, once a second from the age of one second on. They may block, so
//   they have a thread, which starts with the first sample. Costly samples are taken more rarely.
#ifndef FANMILL_WORKER_EXEC_USAGE_METER_H_
#define FANMILL_WORKER_EXEC_USAGE_METER_H_

#include <sys/resource.h>
#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <thread>
#include <vector>

#include "lib/core/instant.h"
#include "lib/os/mailbox.h"
#include "worker/process/tree_usage.h"

namespace fanmill {

class UsageMeter {
 public:
  explicit UsageMeter(uint32_t slots) : attempts_(slots) {}
  ~UsageMeter();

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
  // A request to the thread, and its reply.
  struct Sample {
    uint32_t slot;
    pid_t pid;
    Instant began;
    AttemptUsage usage;
    Duration cost{0};  // the CPU time that the sample took
  };

  bool StartThread();
  void Serve();
  void TakeSamples();
  bool IsAboveOwnPeak(uint64_t kib);

  std::vector<Attempt> attempts_;  // by slot
  Instant due_ = kNever;
  uint64_t own_peak_kib_ = 0;                // at the last look
  Mailbox<std::optional<Sample>> requests_;  // one for each slot at most; nullopt ends the thread
  Mailbox<Sample> samples_;
  std::thread thread_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_USAGE_METER_H_
