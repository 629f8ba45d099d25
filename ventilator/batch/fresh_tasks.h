// FreshTasks: the tasks of one batch that were never handed out. It decides which of them goes
// next: the lowest below the frontier, or the longest in the look-ahead if their costs vary. With a
// Gate, the open tasks of the gate take the place of those below the frontier.
#ifndef FANMILL_VENTILATOR_BATCH_FRESH_TASKS_H_
#define FANMILL_VENTILATOR_BATCH_FRESH_TASKS_H_

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "ventilator/batch/gate.h"
#include "ventilator/batch/life.h"
#include "ventilator/batch/payload_blocks.h"
#include "ventilator/batch/task_states.h"

namespace fanmill::ventilator {

// LookAhead: the tasks that come next in order of their declared cost, the longest first; equal
// ones by number, so that they still make chunks without gaps.
class LookAhead {
 public:
  static constexpr uint64_t kTasksMax = uint64_t{1} << 20;  // 16 MiB
  static constexpr size_t kSearchedMax = 4096;  // entries, for a task that is short enough

  struct Entry {
    uint64_t cost_us;
    uint64_t task;
  };

  bool empty() const { return heap_.empty(); }
  uint64_t size() const { return heap_.size(); }
  uint64_t cost_us() const { return cost_us_; }  // of all that is in it
  void Add(Entry entry) {
    cost_us_ += Counted(entry);
    heap_.push_back(entry);
    std::push_heap(heap_.begin(), heap_.end(), Later);
  }
  // Returns the longest entry with at most this cost that a bounded search finds, or null.
  const Entry* Longest(uint64_t cost_us_max) const {
    if (heap_.empty()) return nullptr;
    return heap_.front().cost_us <= cost_us_max ? &heap_.front() : Search(cost_us_max);
  }
  void Remove(const Entry* entry);  // REQUIRES: Longest has returned it.
  const std::vector<Entry>& entries() const { return heap_; }

 private:
  // A longer one is as good as endless, and the sum has to fit.
  static uint64_t Counted(const Entry& entry) {
    return std::min(entry.cost_us, UINT64_MAX / kTasksMax);
  }
  const Entry* Search(uint64_t cost_us_max) const;
  static bool Later(const Entry& a, const Entry& b) {
    return a.cost_us != b.cost_us ? a.cost_us < b.cost_us : a.task > b.task;
  }
  std::vector<Entry> heap_;
  uint64_t cost_us_ = 0;
};

class FreshTasks {
 public:
  // `gate` may be null.
  FreshTasks(const BatchLife& life, const PayloadBlocks& blocks, TaskStates& states, Gate* gate,
             bool values_may_change)
      : life_(life),
        blocks_(blocks),
        states_(states),
        gate_(gate),
        values_may_change_(values_may_change) {}

  // Everything below may have been handed out before a restart; below `allowed` it may be now.
  void SetFrontier(uint64_t below) { allowed_ = std::max(allowed_, below); }
  void RecoverFrontier(uint64_t below) { allowed_ = below; }
  void SkipToFrontier() { next_ = std::min(allowed_, life_.durable()); }  // R56
  void RewindTo(uint64_t task) { next_ = allowed_ = task; }
  // Moves past the cancelled tasks that come next. They need no frontier, for they never start.
  void PassCancelled() {
    if (gate_ != nullptr) return;
    next_ = states_.cancels().Pass(next_);
    SetFrontier(next_);
  }
  uint64_t next() const { return gate_ == nullptr ? next_ : gate_->Next(); }
  uint64_t allowed() const { return allowed_; }
  // Returns the number of tasks that do not have to wait for the manifest. R113
  uint64_t Usable() const { return values_may_change_ ? life_.durable() : blocks_.size(); }
  uint64_t Reach() const { return std::min(Usable(), allowed_); }  // of what may be handed out. R56
  // Pauses the fresh tasks, unless the task below this number is among them. 0 ends the pause. R189
  void AwaitBelow(uint64_t below);
  uint64_t awaits_below() const { return awaits_below_; }  // 0: they are not paused
  bool HasWork() const {
    if (awaits_below_ != 0) return false;
    return !ahead_.empty() || (gate_ == nullptr ? next_ < Reach() : !gate_->open().empty());
  }
  uint64_t size() const { return Unsorted() + ahead_.size(); }  // without blocked tasks

  // The first run of fresh tasks in number order, at most `count` of them; empty: none.
  std::pair<uint64_t, uint64_t> Peek(uint64_t count);
  void Take(uint64_t begin, uint64_t end);  // now they are held
  // Returns the longest fresh task of the look-ahead that has at most this cost, or null. R168
  const LookAhead::Entry* PeekLongest(uint64_t cost_us_max = UINT64_MAX);
  void TakeLongest(uint64_t cost_us_max = UINT64_MAX);  // the task that PeekLongest has returned
  void OnNewRanks();
  bool FitsLookAhead() const { return Unsorted() <= LookAhead::kTasksMax; }
  const LookAhead& ahead() const { return ahead_; }
  LookAhead TakeLookAhead() { return std::exchange(ahead_, {}); }

 private:
  uint64_t Unsorted() const {
    return gate_ == nullptr ? blocks_.size() - next_ : gate_->released();
  }
  void FillLookAhead(uint64_t most);
  void MoveTo(uint64_t next) {
    next_ = next;
    PassCancelled();
  }

  const BatchLife& life_;
  const PayloadBlocks& blocks_;
  TaskStates& states_;
  Gate* const gate_;
  const bool values_may_change_;
  uint64_t allowed_ = 0;
  uint64_t next_ = 0;
  uint64_t awaits_below_ = 0;
  LookAhead ahead_;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_BATCH_FRESH_TASKS_H_
