// Gate: holds back the fresh tasks of a batch with Order.after_each. R170
//
//   blocked -> passed -> writing -> open
//
// blocked: its partner in the earlier batch has not ended, or has a copy. passed: that task has
// succeeded. writing: a row of the manifest adds it to the frontier. open: it may be handed out.
// The frontier of such a batch is a set, because tasks pass in any order. After a restart, only the
// tasks of that set may have started (R56, R151), and the gate judges all others again.
#ifndef FANMILL_VENTILATOR_BATCH_GATE_H_
#define FANMILL_VENTILATOR_BATCH_GATE_H_

#include <cstddef>
#include <cstdint>
#include <utility>

#include "lib/core/range_set.h"
#include "lib/core/task_numbers.h"
#include "proto/records.pb.h"

namespace fanmill::ventilator {

class Gate {
 public:
  static constexpr size_t kRangesPerRowMax = 65536;

  // The tasks of `unblocked` pass as soon as they are admitted.
  explicit Gate(RangeSet unblocked, TaskNumbers partners = {})
      : unblocked_(std::move(unblocked)), partners_(std::move(partners)) {}

  // Translates between the position of a task and the number of its partner in the earlier batch.
  const TaskNumbers& partners() const { return partners_; }

  // Applies a row of the manifest. Returns false if it names a task at or above `tasks`.
  bool Recover(const v1::Frontier& row, uint64_t tasks);
  // Returns the frontier from before the restart, without the tasks that are admitted.
  const RangeSet& recovered() const { return recovered_; }
  // Returns true if the task cannot have started, and the gate has not judged it yet.
  bool IsUnseen(uint64_t task) const { return task >= admitted_ && !recovered_.Contains(task); }

  // Admits the tasks below `end`. `waiting` lists those of the new ones that still have to run.
  // Returns the tasks that are blocked now.
  RangeSet Admit(uint64_t end, RangeSet waiting);
  void Pass(const RangeSet& tasks);  // REQUIRES: they are blocked.
  // Returns the row that adds up to `most` passed tasks. REQUIRES: no task is writing.
  v1::Frontier Write(uint64_t most);
  void set_row(uint64_t row) { row_ = row; }
  // Opens the tasks of the last row if it is durable. Returns true if it has opened any.
  bool OnDurable(uint64_t through);
  // Takes the open tasks and `unstarted` out of the frontier, and returns the row that does so.
  v1::Frontier Withdraw(RangeSet unstarted);
  void Take(uint64_t begin, uint64_t end) { open_.Remove(begin, end); }
  void Drop(uint64_t begin, uint64_t end);  // The tasks have ended or are cancelled.

  uint64_t admitted() const { return admitted_; }
  const RangeSet& blocked() const { return blocked_; }
  const RangeSet& passed() const { return passed_; }
  const RangeSet& writing() const { return writing_; }
  const RangeSet& open() const { return open_; }
  uint64_t released() const { return passed_.size() + writing_.size() + open_.size(); }
  bool IsReleased(uint64_t task) const {
    return passed_.Contains(task) || writing_.Contains(task) || open_.Contains(task);
  }
  // Returns the released task that goes next, or admitted() if there is none.
  uint64_t Next() const;
  int CountPlaces(uint64_t task) const;
  bool IsUnblocked(uint64_t task) const { return unblocked_.Contains(task); }

 private:
  RangeSet unblocked_;
  TaskNumbers partners_;
  uint64_t admitted_ = 0;
  uint64_t row_ = 0;  // in the manifest
  RangeSet recovered_, blocked_, passed_, writing_, open_;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_BATCH_GATE_H_
