// Which tasks go to which slot, and in which bites. The chunk that came first goes first. A bite is
// a run of tasks of one chunk that is expected to take about as long as *bite*: many tiny tasks, a
// few short ones, one long one; and less as less waits, so that the slots share the last of it.
// What tasks of a batch cost is learned: quick to believe that they are long, slow to believe that
// they are short. If there is a least time between two starts, each bite is one task.
#ifndef FANMILL_WORKER_SLOT_SCHEDULE_H_
#define FANMILL_WORKER_SLOT_SCHEDULE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "lib/core/instant.h"
#include "lib/core/range_set.h"
#include "worker/held_chunks.h"

namespace fanmill::worker {

// What a slot was handed and has not told the end of: indexes [next, end) of the chunk.
struct Bite {
  uint64_t chunk = 0;
  uint32_t batch = 0;
  uint32_t next = 0;
  uint32_t end = 0;
  bool retry = false;
  Instant since;  // handed, or the end of what the slot told last
};

class SlotSchedule {
 public:
  SlotSchedule(uint32_t slots, Duration bite, Duration start_gap = Duration{0});

  // The chunk's waiting tasks may start from now on (its batch's spec is here).
  void Enqueue(const HeldChunk& chunk);
  // Takes the next bite, or nothing: no slot is idle, or no task may start. `begun_only`: no chunk
  // is begun that is not yet.
  struct Start {
    uint32_t slot;
    Bite bite;
  };
  std::optional<Start> Next(Instant now, HeldChunks& held, bool begun_only);

  // When a task may start that waits only for the start gap. kNever if none does.
  Instant NextStart(Instant now) const;

  // Null when the slot has nothing.
  const Bite* InSlot(uint32_t slot) const;
  // Tasks of the slot's bite ended, after `run` in sum.
  void Ran(Instant now, uint32_t slot, uint32_t ended, Duration run);
  // The first tasks of the slot's bite were stopped, and the last ones will not begin.
  void Returned(Instant now, uint32_t slot, uint32_t stopped, uint32_t unbegun);
  void Free(uint32_t slot);

  // Next skips the chunks of these batches. R155
  const RangeSet& paused() const { return paused_; }
  void set_paused(RangeSet paused) { paused_ = std::move(paused); }

  uint32_t slots() const { return static_cast<uint32_t>(bites_.size()); }
  uint32_t idle() const { return static_cast<uint32_t>(idle_.size()); }
  uint32_t busy() const { return slots() - idle(); }
  Instant OldestStart() const;  // of the tasks that run; kNever: none does
  void ForgetBatch(uint32_t batch) { learned_.erase(batch); }

  void CheckInvariants(const HeldChunks& held) const;

 private:
  struct Learned {
    bool known = false;
    double cost_us = 0;     // of a task: the dearest lately
    uint32_t bite_max = 1;  // grows as bites turn out cheap
  };
  HeldChunk* FirstStartable(HeldChunks& held, bool begun_only);
  uint32_t BiteSize(uint32_t batch, uint64_t waiting);

  const Duration bite_;
  const Duration start_gap_;
  Instant next_start_{};
  RangeSet paused_;
  std::vector<std::optional<Bite>> bites_;  // by slot
  std::vector<uint32_t> idle_;              // a stack
  std::set<uint64_t> queue_;                // chunks that have, or had, waiting tasks to start
  std::map<uint32_t, Learned> learned_;     // by batch
};

}  // namespace fanmill::worker

#endif  // FANMILL_WORKER_SLOT_SCHEDULE_H_
