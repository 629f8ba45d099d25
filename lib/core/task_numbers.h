// TaskNumbers translates between the position of a task in its batch, from 0, and the number that
// users see, from 1. The two differ by more than 1 only in a batch of `fanmill retry`. R158
#ifndef FANMILL_LIB_CORE_TASK_NUMBERS_H_
#define FANMILL_LIB_CORE_TASK_NUMBERS_H_

#include <cstdint>
#include <vector>

#include "lib/core/range_set.h"
#include "proto/fanmill.pb.h"

namespace fanmill {

class TaskNumbers {
 public:
  // Task i has the number i + 1.
  TaskNumbers() = default;
  // REQUIRES: `numbers` is the field of a valid Spec.
  explicit TaskNumbers(const v1::Ranges& numbers);

  // Positions beyond the listed numbers continue after the last one.
  uint64_t NumberOf(uint64_t position) const;
  // Returns the numbers of the tasks at these positions.
  RangeSet NumbersOf(const RangeSet& positions) const;
  // Returns the positions of those numbers that the batch has. If the spec lists no numbers, the
  // caller has to compare the positions with the size of the batch.
  RangeSet PositionsOf(const RangeSet& numbers) const;

 private:
  // Consecutive numbers.
  struct Run {
    uint64_t position;
    uint64_t number;
    uint64_t count;
  };

  std::vector<Run> runs_;
};

// Returns the numbers of the tasks in Order.after_each that the tasks with these numbers follow.
RangeSet PartnersOf(const v1::Spec& spec, const RangeSet& numbers);
// Returns the numbers of the tasks that follow these. R170
RangeSet FollowersOf(const v1::Spec& spec, const RangeSet& partners);

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_TASK_NUMBERS_H_
