// FreshTasks: the tasks of one batch that were never handed out. It decides which of them goes
// next: the lowest below the frontier, or the longest in the look-ahead if their costs vary.
#ifndef FANMILL_VENTILATOR_BATCH_FRESH_TASKS_H_
#define FANMILL_VENTILATOR_BATCH_FRESH_TASKS_H_

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "ventilator/batch/life.h"
#include "ventilator/batch/payload_blocks.h"
#include "ventilator/batch/task_states.h"

namespace fanmill::ventilator {

// LookAhead: the tasks that come next in order of their declared cost, the longest first; equal
// ones by number, so that they still make chunks without gaps.
class LookAhead {
 public:
  static constexpr uint64_t kTasksMax = uint64_t{1} << 20;  // 16 MiB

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
  const Entry& Longest() const { return heap_.front(); }
  void Pop() {
    cost_us_ -= Counted(heap_.front());
    std::pop_heap(heap_.begin(), heap_.end(), Later);
    heap_.pop_back();
  }
  const std::vector<Entry>& entries() const { return heap_; }

 private:
  // A longer one is as good as endless, and the sum has to fit.
  static uint64_t Counted(const Entry& entry) {
    return std::min<uint64_t>(entry.cost_us, UINT32_MAX);
  }
  static bool Later(const Entry& a, const Entry& b) {
    return a.cost_us != b.cost_us ? a.cost_us < b.cost_us : a.task > b.task;
  }
  std::vector<Entry> heap_;
  uint64_t cost_us_ = 0;
};

class FreshTasks {
 public:
  FreshTasks(const BatchLife& life, const PayloadBlocks& blocks, TaskStates& states,
             bool values_may_change)
      : life_(life), blocks_(blocks), states_(states), values_may_change_(values_may_change) {}

  // Everything below may have been handed out before a restart; below `allowed` it may be now.
  void SetFrontier(uint64_t below) { allowed_ = std::max(allowed_, below); }
  void RecoverFrontier(uint64_t below) { allowed_ = below; }
  void SkipToFrontier() { next_ = std::min(allowed_, life_.durable()); }  // R56
  void RewindTo(uint64_t task) { next_ = allowed_ = task; }
  // Moves past the cancelled tasks that come next. They need no frontier, for they never start.
  void PassCancelled() {
    next_ = states_.cancels().Pass(next_);
    SetFrontier(next_);
  }
  uint64_t next() const { return next_; }
  uint64_t allowed() const { return allowed_; }
  // Where what may be handed out ends.  R56, R113
  uint64_t Reach() const {
    return std::min(values_may_change_ ? life_.durable() : blocks_.size(), allowed_);
  }
  bool HasWork() const { return !ahead_.empty() || next_ < Reach(); }
  uint64_t size() const { return blocks_.size() - next_ + ahead_.size(); }

  // The first run of fresh tasks in number order, at most `count` of them; empty: none.
  std::pair<uint64_t, uint64_t> Peek(uint64_t count);
  void Take(uint64_t begin, uint64_t end);  // now they are held
  // The longest fresh task inside the look-ahead; null: none.
  const LookAhead::Entry* PeekLongest();
  void TakeLongest();
  bool FitsLookAhead() const { return blocks_.size() - next_ <= LookAhead::kTasksMax; }
  const LookAhead& ahead() const { return ahead_; }
  LookAhead TakeLookAhead() { return std::exchange(ahead_, {}); }

 private:
  void FillLookAhead();
  void MoveTo(uint64_t next) {
    next_ = next;
    PassCancelled();
  }

  const BatchLife& life_;
  const PayloadBlocks& blocks_;
  TaskStates& states_;
  const bool values_may_change_;
  uint64_t allowed_ = 0;
  uint64_t next_ = 0;
  LookAhead ahead_;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_BATCH_FRESH_TASKS_H_
