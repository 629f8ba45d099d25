// AttemptSweeps kills the processes that single attempts left behind after a timeout or a cancel.
// The slot of a cancelled attempt waits for the end of its sweep. After a timeout, the slot goes
// on.
#ifndef FANMILL_WORKER_EXEC_ATTEMPT_SWEEPS_H_
#define FANMILL_WORKER_EXEC_ATTEMPT_SWEEPS_H_

#include <cstdint>
#include <list>
#include <optional>
#include <utility>
#include <vector>

#include "lib/core/instant.h"
#include "worker/process/descendants.h"

namespace fanmill {

class AttemptSweeps {
 public:
  struct Swept {
    uint32_t slot;
    int left;  // processes that could not be killed
  };

  void Add(Sweep sweep, std::optional<uint32_t> waiting_slot = std::nullopt) {
    entries_.push_back({std::move(sweep), waiting_slot});
  }

  // Runs one pass of each sweep. Returns the slots that need not wait any longer.
  std::vector<Swept> Pass() {
    std::vector<Swept> swept;
    entries_.remove_if([&swept](Entry& entry) {
      if (!entry.sweep.Pass()) return false;
      if (entry.slot.has_value()) swept.push_back({*entry.slot, entry.sweep.left()});
      return true;
    });
    return swept;
  }

  void ExtendDeadlines(Duration pause) {
    for (Entry& entry : entries_) entry.sweep.Excuse(pause);
  }

  bool empty() const { return entries_.empty(); }

 private:
  struct Entry {
    Sweep sweep;
    std::optional<uint32_t> slot;
  };

  std::list<Entry> entries_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_ATTEMPT_SWEEPS_H_
