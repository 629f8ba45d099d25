// EndedJobs counts the jobs of a scheduler that have ended under each open task, and guesses from
// them that a task needs more memory. The ventilator never learns why a job has ended, so a task
// waits only for a limited time for the guessed size. Nothing here is durable. R218, R219
#ifndef FANMILL_VENTILATOR_BATCH_ENDED_JOBS_H_
#define FANMILL_VENTILATOR_BATCH_ENDED_JOBS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "lib/core/instant.h"

namespace fanmill::ventilator {

class EndedJobs {
 public:
  using CountAndTask = std::pair<uint32_t, uint64_t>;

  explicit EndedJobs(uint64_t memory_max_bytes) : memory_max_bytes_(memory_max_bytes) {}

  void Count(uint64_t task);
  uint32_t CountOf(uint64_t task) const { return of_.contains(task) ? of_.at(task).count : 0; }
  CountAndTask Most() const { return by_count_.empty() ? CountAndTask() : *by_count_.rbegin(); }

  // Notes that `bytes` may be too little, and starts the task's wait for a larger worker. Returns
  // true if no earlier call had so large a size. REQUIRES: the task was counted.
  bool SuspectSize(Instant now, uint64_t task, uint64_t bytes);
  // Returns the guessed size if the largest worker has `largest_bytes`, or 0 without a guess.
  uint64_t MemoryOf(uint64_t task, uint64_t largest_bytes) const;
  // Ends one wait that is due, and returns its task.
  std::optional<uint64_t> TakeDue(Instant now);
  Instant due() const { return waits_.empty() ? kNever : waits_.begin()->first; }

  void Forget(uint64_t task);

 private:
  struct Entry {
    uint32_t count = 0;
    uint64_t suspect_bytes = 0;
    uint32_t repeats = 0;          // So many jobs have ended at a size that was already suspect.
    Instant waits_until = kNever;  // It is kNever if the task does not wait.
  };

  uint64_t memory_max_bytes_;
  std::map<uint64_t, Entry> of_;
  std::set<CountAndTask> by_count_;
  std::set<std::pair<Instant, uint64_t>> waits_;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_BATCH_ENDED_JOBS_H_
