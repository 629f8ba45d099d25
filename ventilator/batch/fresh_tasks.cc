#include "ventilator/batch/fresh_tasks.h"

#include "lib/core/check.h"

namespace fanmill::ventilator {

std::pair<uint64_t, uint64_t> FreshTasks::Peek(uint64_t count) {
  while (next_ < Reach() && !states_.IsFree(next_)) MoveTo(next_ + 1);
  const uint64_t end = next_ + std::min(Reach() - next_, count);
  return {next_, states_.FreeEnd(next_, end)};
}

void FreshTasks::Take(uint64_t begin, uint64_t end) {
  FANMILL_CHECK(begin == next_ && end <= Reach());
  states_.Hold(begin, end);
  MoveTo(end);
}

// What is more than it holds goes in its order until the rest fits. A look-ahead that always gave
// away its longest would fill with short ones, and the long ones that come last would find too
// little left to run beside them.
void FreshTasks::FillLookAhead() {
  const uint64_t most = FitsLookAhead() ? LookAhead::kTasksMax : 1;
  for (; next_ < Reach() && ahead_.size() < most; MoveTo(next_ + 1)) {
    if (states_.IsFree(next_)) ahead_.Add({blocks_.Rank(next_), next_});
  }
}

const LookAhead::Entry* FreshTasks::PeekLongest() {
  FillLookAhead();
  // A task may have ended, or been adopted or cancelled, while it waited here.
  while (!ahead_.empty() && !states_.IsFree(ahead_.Longest().task)) ahead_.Pop();
  return ahead_.empty() ? nullptr : &ahead_.Longest();
}

void FreshTasks::TakeLongest() {
  states_.Hold(ahead_.Longest().task);
  ahead_.Pop();
}

}  // namespace fanmill::ventilator
