// Which tasks go to which slot, and in which bites. The chunk that came first goes first. A bite is
// a run of tasks of one chunk that is expected to take about as long as *bite*: many tiny tasks, a
// few short ones, one long one; and less as less waits, so that the slots share the last of it.
// What tasks of a batch cost is learned: quick to believe that they are long, slow to believe that
// they are short. If there is a least time between two starts, each bite is one task.
//
// A chunk whose task does not fit keeps the free resources that it waits for from later chunks, so
// it starts in the end. Later chunks may use the rest. R165
#ifndef FANMILL_WORKER_SLOT_SCHEDULE_H_
#define FANMILL_WORKER_SLOT_SCHEDULE_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "lib/core/instant.h"
#include "lib/core/range_set.h"
#include "lib/core/resources.h"
#include "lib/core/suits.h"
#include "worker/held_chunks.h"
#include "worker/resource_pool.h"

namespace fanmill::worker {

// A task or a bite is not late before this time.
inline constexpr Duration kLateAfter = Millis(100);

// What a slot was handed and has not told the end of: indexes [next, end) of the chunk.
struct Bite {
  uint64_t chunk = 0;
  uint32_t batch = 0;
  uint32_t next = 0;
  uint32_t end = 0;
  bool retry = false;
  Instant since;              // handed, or the end of what the slot told last
  Instant late_at;            // kNever: the slot was asked to give tasks back
  bool awaits_begin = false;  // It may be a copy, and no process has it yet. R149
};

class SlotSchedule {
 public:
  SlotSchedule(uint32_t slots, const Resources& resources, Duration bite, Duration start_gap);

  void SetCpus(std::vector<LogicalCpu> cpus) { pool_.SetCpus(std::move(cpus)); }

  // The chunk's waiting tasks may start from now on (its batch's spec is here). Returns false, and
  // does nothing, if one of them needs more than the worker has.
  bool Enqueue(const HeldChunk& chunk, const pb::Spec& spec);
  // Takes the next bite, or nothing: no slot is idle, or no task may start. `begun_only`: no chunk
  // is begun that is not yet. It skips the batches of `held_back` (R251).
  struct Start {
    uint32_t slot;
    Bite bite;
    uint32_t cpus;
    std::shared_ptr<const Grant> grant;  // null: the batch has no needs
  };
  std::optional<Start> Next(Instant now, HeldChunks& held, bool begun_only,
                            const RangeSet& held_back);
  // If the last Next left slots idle because no waiting task fitted, this is the resource that they
  // lacked, as in IdleCause.scarce. Otherwise it is empty.
  const std::string& lacking() const { return lacking_; }

  // When a task may start that waits only for the start gap. kNever if none does.
  Instant NextStart(Instant now) const;

  // Null when the slot has nothing.
  const Bite* InSlot(uint32_t slot) const;
  void SetAwaitsBegin(uint32_t slot, bool awaits) { bites_[slot].value().awaits_begin = awaits; }
  // Tasks of the slot's bite ended, after `run` in sum.
  void Ran(Instant now, uint32_t slot, uint32_t ended, Duration run);
  // The first tasks of the slot's bite were stopped, and the last ones will not begin.
  void Returned(Instant now, uint32_t slot, uint32_t stopped, uint32_t unbegun);
  void Free(uint32_t slot);
  // Each further bite of the batch is one task.
  void LimitToOne(uint32_t batch) { learned_[batch].takes_one = true; }

  // Returns the slots in which tasks of the batch (0: of any) wait in a late bite, each once. R46
  std::vector<uint32_t> TakeLateSlots(Instant now, uint32_t batch);
  bool MayHaveLateSlots() const;
  // Returns true if the batch's tasks in the slots all run far longer than expected, so that its
  // waiting tasks should go back. It returns true ever more rarely while that lasts. R45
  bool TakeStall(Instant now, uint32_t batch);

  // Next skips the chunks of these batches. R155
  const RangeSet& paused() const { return paused_; }
  void set_paused(RangeSet paused) { paused_ = std::move(paused); }

  uint32_t slots() const { return static_cast<uint32_t>(bites_.size()); }
  uint32_t idle() const { return pool_.room().cpus; }
  uint32_t busy() const { return slots() - idle(); }
  uint32_t running() const { return running_; }  // tasks; a wide one makes several slots busy
  Instant OldestStart() const;                   // of the tasks that run; kNever: none does
  void ForgetBatch(uint32_t batch) { learned_.erase(batch); }

  void CheckInvariants(const HeldChunks& held) const;

 private:
  struct Learned {
    bool known = false;
    double cost_us = 0;     // of a task: the dearest lately
    uint32_t bite_max = 1;  // grows as bites turn out cheap
    bool takes_one = false;
    Instant stalled{};  // when TakeStall last returned true
  };
  struct Queued {
    std::optional<Demand> demand;  // nullopt: one CPU, and no grant
    bool goes_alone;               // Each bite is one task.
  };
  using Queue = std::map<uint64_t, Queued>;

  // Returns the entry of the queue and its chunk. The chunk is null if none may start.
  std::pair<Queue::iterator, HeldChunk*> FirstStartable(HeldChunks& held, bool begun_only,
                                                        const RangeSet& held_back);
  uint32_t BiteSize(uint32_t batch, uint64_t waiting);

  const Duration bite_;
  const Duration start_gap_;
  Instant next_start_{};
  RangeSet paused_;
  std::vector<std::optional<Bite>> bites_;  // by slot
  ResourcePool pool_;
  uint32_t running_ = 0;
  std::string lacking_;
  Queue queue_;                          // chunks that have, or had, waiting tasks to start
  std::map<uint32_t, Learned> learned_;  // by batch
};

}  // namespace fanmill::worker

#endif  // FANMILL_WORKER_SLOT_SCHEDULE_H_
