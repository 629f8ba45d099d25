// WrittenTasks: which tasks have a line in a file that a run continues, such as its joblog. A task
// gets one line in each round of the run that it is in, and all rounds before were complete.
#ifndef FANMILL_BATCH_OUTPUT_WRITTEN_TASKS_H_
#define FANMILL_BATCH_OUTPUT_WRITTEN_TASKS_H_

#include <cstdint>
#include <vector>

#include "lib/core/range_set.h"

namespace fanmill::cli {

class WrittenTasks {
 public:
  // `round`: the current one, from 1. 0: the file is new.
  explicit WrittenTasks(uint32_t round) : by_round_(round) {}

  // The file has a line of the task with this number.
  void AddLine(uint64_t number) {
    for (RangeSet& tasks : by_round_) {
      if (tasks.Contains(number)) continue;
      return tasks.Add(number);
    }
  }
  // Whether the task has its line of the current round.
  bool Contains(uint64_t number) const {
    return !by_round_.empty() && by_round_.back().Contains(number);
  }

 private:
  std::vector<RangeSet> by_round_;
};

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OUTPUT_WRITTEN_TASKS_H_
