// Cancels: the tasks of one batch that a user has cancelled, and how they have ended. A task stays
// in it after its end, so that a repeated request gets the same reply. R154
#ifndef FANMILL_VENTILATOR_BATCH_CANCELS_H_
#define FANMILL_VENTILATOR_BATCH_CANCELS_H_

#include <algorithm>
#include <cstdint>

#include "lib/core/range_algebra.h"
#include "lib/core/range_set.h"

namespace fanmill::ventilator {

class Cancels {
 public:
  void Add(uint64_t begin, uint64_t end) { tasks_.Add(begin, end); }
  // These two ignore a task that is not cancelled.
  void OnEnd(uint64_t task, bool ok) {
    if (Contains(task)) (ok ? ok_ : failed_).Add(task);
  }
  void OnEndLost(uint64_t task) {
    ok_.Remove(task);
    failed_.Remove(task);
  }
  void OnClose() { failed_ = Subtract(tasks_, ok_); }

  bool empty() const { return tasks_.empty(); }
  bool HaveAllEnded() const { return ok_.size() + failed_.size() == tasks_.size(); }
  bool Contains(uint64_t task) const { return !empty() && tasks_.Contains(task); }
  // Returns the first cancelled task of [begin, end), or `end`.
  uint64_t First(uint64_t begin, uint64_t end) const {
    const auto range = RangeFrom(tasks_, begin);
    return range == tasks_.ranges().end() ? end : std::clamp(range->first, begin, end);
  }
  // Returns the first task from `task` on that is not cancelled.
  uint64_t Pass(uint64_t task) const {
    return Contains(task) ? RangeFrom(tasks_, task)->second : task;
  }
  const RangeSet& tasks() const { return tasks_; }
  const RangeSet& ok() const { return ok_; }  // These succeeded before the cancel reached them.
  const RangeSet& failed() const { return failed_; }

 private:
  RangeSet tasks_, ok_, failed_;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_BATCH_CANCELS_H_
