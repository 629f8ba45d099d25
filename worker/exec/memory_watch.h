// MemoryWatch measures the peak memory of children, together with their descendants and the orphans
// of their process group. It samples them every 200 ms on a thread of its own. It kills nothing.
// R166
//
// Between these rounds, the thread takes the samples for UsageMeter. A round that is due waits for
// one such sample at most.
#ifndef FANMILL_WORKER_EXEC_MEMORY_WATCH_H_
#define FANMILL_WORKER_EXEC_MEMORY_WATCH_H_

#include <sys/types.h>

#include <cstdint>
#include <map>
#include <thread>
#include <variant>
#include <vector>

#include "lib/core/instant.h"
#include "lib/os/kin.h"
#include "lib/os/mailbox.h"
#include "worker/process/spawn.h"
#include "worker/process/tree_usage.h"

namespace fanmill {

class MemoryWatch {
 public:
  struct Peak {
    uint64_t id;
    uint64_t kib;
  };
  // A request for one call of SampleTree, and its reply.
  struct UsageSample {
    uint32_t slot;
    pid_t pid;
    Instant began;
    AttemptUsage usage;
    Duration cost{0};  // the CPU time that the sample took
  };

  ~MemoryWatch();

  // Returns false if the host has no room for the thread just now. No sample is taken before it has
  // succeeded.
  bool Start();
  void Add(uint64_t id, const Child& child, uint64_t limit_bytes);
  void Remove(uint64_t id);

  // Returns the new peaks, maybe after their Remove. A peak above the limit is the last one of its
  // child. Call it when event_fd is readable.
  std::vector<Peak> Take() { return peaks_.Take(); }
  int event_fd() const { return peaks_.event_fd(); }

  void Request(const UsageSample& sample) { orders_.Put(sample); }
  std::vector<UsageSample> TakeReplies() { return replies_.Take(); }

 private:
  struct Watched {
    uint64_t id;
    pid_t pid;
    pid_t group;
    uint64_t limit_kib;
    uint64_t peak_kib = 0;
    Instant next_walk{};        // of its page tables, at the earliest
    uint64_t walked_kib = 0;    // the upper bound of its memory at the last walk
    bool seemed_above = false;  // by the counters of the last sample
  };
  struct Removed {
    uint64_t id;
  };
  struct Quit {};

  void Serve();
  void SampleAll(std::map<uint64_t, Watched>& all);
  static uint64_t Sample(Watched& watched, const std::vector<Kin>& processes);

  // It holds at most two orders for each child, and one UsageSample for each slot.
  Mailbox<std::variant<Watched, Removed, UsageSample, Quit>> orders_;
  Mailbox<Peak> peaks_;
  Mailbox<UsageSample> replies_;
  std::thread thread_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_MEMORY_WATCH_H_
