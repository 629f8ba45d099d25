// Estimates: the submitter's latest ranks and run times for the open tasks of one batch. They are
// only advice, and are not durable. R221
#ifndef FANMILL_VENTILATOR_BATCH_ESTIMATES_H_
#define FANMILL_VENTILATOR_BATCH_ESTIMATES_H_

#include <cstdint>
#include <vector>

#include "proto/fanmill.pb.h"
#include "ventilator/batch/task_states.h"

namespace fanmill::ventilator {

class Estimates {
 public:
  struct Entry {
    bool operator==(const Entry&) const = default;

    uint64_t task;
    uint64_t rank;
    uint64_t cost_us;  // 0: unknown
  };

  Estimates() = default;
  explicit Estimates(const v1::Estimates& message);  // REQUIRES: it is valid.
  bool operator==(const Estimates&) const = default;

  // Returns null if the task has no estimate.
  const Entry* Find(uint64_t task) const { return entries_.empty() ? nullptr : Search(task); }
  // Returns the mean cost of the open tasks below `accepted`, or 0 if none has a cost.
  uint64_t MeanUs(const TaskStates& states, uint64_t accepted) const;

 private:
  const Entry* Search(uint64_t task) const;

  std::vector<Entry> entries_;  // by ascending task
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_BATCH_ESTIMATES_H_
