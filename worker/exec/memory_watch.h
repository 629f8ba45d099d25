// MemoryWatch finds the children that use more memory than their limit, together with their
// descendants and the orphans of their process group. It samples them every 200 ms on a thread of
// its own, which starts with the first child. It kills nothing. R166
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
  struct Excess {
    uint64_t id;
    uint64_t kib;  // all that it used
  };

  ~MemoryWatch();

  // Returns false if the host has no room for the thread just now. Call it before Add.
  bool Start();
  void Add(uint64_t id, const Child& child, uint64_t limit_bytes);
  void Remove(uint64_t id);

  // Returns each child once at most, maybe after its Remove. Call it when event_fd is readable.
  std::vector<Excess> Take() { return excesses_.Take(); }
  int event_fd() const { return excesses_.event_fd(); }

 private:
  struct Watched {
    uint64_t id;
    pid_t pid;
    pid_t group;
    uint64_t limit_kib;
    Instant next_walk{};  // of its page tables, at the earliest
  };
  struct Removed {
    uint64_t id;
  };
  struct Quit {};

  void Serve();
  void SampleAll(std::map<uint64_t, Watched>& all);
  static uint64_t Sample(Watched& watched, const std::vector<Kin>& processes);

  Mailbox<std::variant<Watched, Removed, Quit>> orders_;  // two for each child
  Mailbox<Excess> excesses_;
  std::thread thread_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_MEMORY_WATCH_H_
