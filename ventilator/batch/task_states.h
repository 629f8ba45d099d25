// TaskStates: marks the tasks of one batch that a chunk holds, those that are cancelled and those
// that have ended, and counts their ends. It takes three bits for each task.
#ifndef FANMILL_VENTILATOR_BATCH_TASK_STATES_H_
#define FANMILL_VENTILATOR_BATCH_TASK_STATES_H_

#include <algorithm>
#include <cstdint>

#include "lib/core/bitmap.h"
#include "proto/fanmill.pb.h"
#include "ventilator/batch/cancels.h"

namespace fanmill::ventilator {

class TaskStates {
 public:
  bool IsHeld(uint64_t task) const { return held_.Test(task); }
  bool IsTerminal(uint64_t task) const { return terminal_.Test(task); }
  bool IsFailed(uint64_t task) const { return failures_.Test(task); }
  bool IsFree(uint64_t task) const {
    return !IsTerminal(task) && !IsHeld(task) && !cancels_.Contains(task);
  }
  // Returns the first task of [begin, end) that is not free, or `end`.
  uint64_t FreeEnd(uint64_t begin, uint64_t end) const {
    return held_.FirstSet(begin, terminal_.FirstSet(begin, cancels_.First(begin, end)));
  }
  RangeSet WithoutEnded(RangeSet tasks) const {
    tasks.Remove(0, ended_through_);
    return Without(terminal_, tasks);
  }
  RangeSet WithoutHeld(const RangeSet& tasks) const { return Without(held_, tasks); }

  void Cancel(const RangeSet& tasks) {  // R154
    for (const auto& [begin, end] : tasks.ranges()) {
      cancels_.Add(begin, end);
      for (uint64_t task = begin; (task = terminal_.FirstSet(task, end)) < end; ++task) {
        cancels_.OnEnd(task, !failures_.Test(task));
      }
    }
  }

  void Hold(uint64_t task) { held_.Set(task); }
  void Hold(uint64_t begin, uint64_t end) {
    for (uint64_t task = begin; task < end; ++task) held_.Set(task);
  }
  bool Release(uint64_t task) { return held_.Clear(task); }  // false: it was not held
  void ReleaseAll() { held_ = {}; }
  // These two return false if the task has ended before. Call PassEnded after them.
  bool EndOk(uint64_t task) {
    if (!terminal_.Set(task)) return false;
    ++ok_;
    cancels_.OnEnd(task, true);
    return true;
  }
  bool EndFailed(uint64_t task, bool is_quarantined) {
    if (!terminal_.Set(task)) return false;
    ++failed_;
    failures_.Set(task);
    cancels_.OnEnd(task, false);
    if (is_quarantined) ++lost_;
    return true;
  }
  void PassEnded() {
    while (terminal_.Test(ended_through_)) ++ended_through_;
  }
  // Removes the task's end. Returns false if it had none.
  bool TakeBack(uint64_t task) {
    if (!terminal_.Clear(task)) return false;
    --(failures_.Clear(task) ? failed_ : ok_);
    cancels_.OnEndLost(task);
    ended_through_ = std::min(ended_through_, task);
    lost_ = std::min(lost_, failed_);
    return true;
  }
  // Takes the sink's counts. `quarantined` tasks were still waiting for their end.
  void Close(const v1::BatchClosed& closed, uint64_t tasks, uint64_t quarantined) {
    terminal_ = failures_ = {};
    cancels_.OnClose();
    ok_ = closed.ok();
    failed_ = closed.failed();
    lost_ = std::min(lost_ + quarantined, failed_);
    cancelled_ = closed.cancelled_tasks();
    ended_through_ = tasks;
  }
  void CountRetried() { ++retried_; }

  uint64_t held() const { return held_.count(); }
  uint64_t terminal() const { return terminal_.count(); }
  uint64_t ok() const { return ok_; }
  uint64_t failed() const { return failed_; }
  uint64_t lost() const { return lost_; }  // of failed: quarantined, while this ventilator was here
  uint64_t cancelled() const { return cancelled_; }
  uint64_t retried() const { return retried_; }
  uint64_t ended_through() const { return ended_through_; }  // every task below it has ended
  const Cancels& cancels() const { return cancels_; }

 private:
  static RangeSet Without(const Bitmap& bits, const RangeSet& tasks) {
    RangeSet rest;
    for (const auto& [begin, end] : tasks.ranges()) {
      for (uint64_t first = begin; first < end;) {
        const uint64_t marked = bits.FirstSet(first, end);
        rest.Add(first, marked);
        for (first = marked; first < end && bits.Test(first);) ++first;
      }
    }
    return rest;
  }

  Cancels cancels_;
  Bitmap held_;
  Bitmap terminal_;
  Bitmap failures_;  // of these, FINAL_FAILED
  uint64_t ok_ = 0, failed_ = 0, lost_ = 0, cancelled_ = 0, retried_ = 0;
  uint64_t ended_through_ = 0;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_BATCH_TASK_STATES_H_
