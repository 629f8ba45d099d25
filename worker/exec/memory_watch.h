// MemoryWatch measures the peak memory of children, together with their descendants and the orphans
// of their process group. It samples them every 200 ms on a thread of its own, which starts with
// the first child. It kills nothing. R166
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

namespace fanmill {

class MemoryWatch {
 public:
  struct Peak {
    uint64_t id;
    uint64_t kib;
  };

  ~MemoryWatch();

  // Returns false if the host has no room for the thread just now. Call it before Add.
  bool Start();
  void Add(uint64_t id, const Child& child, uint64_t limit_bytes);
  void Remove(uint64_t id);

  // Returns the new peaks, maybe after their Remove. A peak above the limit is the last one of its
  // child. Call it when event_fd is readable.
  std::vector<Peak> Take() { return peaks_.Take(); }
  int event_fd() const { return peaks_.event_fd(); }

 private:
  struct Watched {
    uint64_t id;
    pid_t pid;
    pid_t group;
    uint64_t limit_kib;
    uint64_t peak_kib = 0;
    Instant next_walk{};      // of its page tables, at the earliest
    uint64_t walked_kib = 0;  // the upper bound of its memory at the last walk
  };
  struct Removed {
    uint64_t id;
  };
  struct Quit {};

  void Serve();
  void SampleAll(std::map<uint64_t, Watched>& all);
  static uint64_t Sample(Watched& watched, const std::vector<Kin>& processes);

  Mailbox<std::variant<Watched, Removed, Quit>> orders_;  // two for each child
  Mailbox<Peak> peaks_;
  std::thread thread_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_MEMORY_WATCH_H_
