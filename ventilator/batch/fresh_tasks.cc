#include "ventilator/batch/fresh_tasks.h"

#include "lib/core/check.h"

namespace fanmill::ventilator {

// The front of the heap has the longest entries, and its back has short ones.
const LookAhead::Entry* LookAhead::Search(uint64_t cost_us_max) const {
  const Entry* best = nullptr;
  for (size_t i = 0; i < std::min((heap_.size() + 1) / 2, kSearchedMax / 2); ++i) {
    for (const Entry* entry : {&heap_[i], &heap_[heap_.size() - 1 - i]}) {
      if (entry->cost_us <= cost_us_max && (best == nullptr || Later(*best, *entry))) best = entry;
    }
  }
  return best;
}

void LookAhead::Remove(const Entry* entry) {
  cost_us_ -= Counted(*entry);
  if (const auto at = entry - heap_.data(); at > 0) {
    heap_[static_cast<size_t>(at)] = {UINT64_MAX, 0};  // This entry rises to the front.
    std::push_heap(heap_.begin(), heap_.begin() + at + 1, Later);
  }
  std::pop_heap(heap_.begin(), heap_.end(), Later);
  heap_.pop_back();
}

void FreshTasks::AwaitBelow(uint64_t below) {
  const auto is_ahead = [&] {
    return std::ranges::count(ahead_.entries(), below - 1, &LookAhead::Entry::task) > 0;
  };
  const bool is_fresh =
      gate_ == nullptr ? next_ < below : gate_->admitted() < below || gate_->IsReleased(below - 1);
  awaits_below_ = below == 0 || is_fresh || is_ahead() ? 0 : below;
}

std::pair<uint64_t, uint64_t> FreshTasks::Peek(uint64_t count) {
  if (awaits_below_ != 0) return {0, 0};
  if (gate_ != nullptr) {
    if (gate_->open().empty()) return {0, 0};
    const auto [begin, end] = *gate_->open().ranges().begin();
    return {begin, begin + std::min(end - begin, count)};
  }
  while (next_ < Reach() && !states_.IsFree(next_)) MoveTo(next_ + 1);
  const uint64_t end = next_ + std::min(Reach() - next_, count);
  return {next_, states_.FreeEnd(next_, end)};
}

void FreshTasks::Take(uint64_t begin, uint64_t end) {
  states_.Hold(begin, end);
  if (gate_ != nullptr) return gate_->Take(begin, end);
  FANMILL_CHECK(begin == next_ && end <= Reach());
  MoveTo(end);
}

void FreshTasks::FillLookAhead(uint64_t most) {
  for (; next_ < Reach() && ahead_.size() < most; MoveTo(next_ + 1)) {
    if (states_.IsFree(next_)) ahead_.Add({blocks_.Rank(next_), next_});
  }
  while (gate_ != nullptr && !gate_->open().empty() && ahead_.size() < most) {
    const auto [begin, end] = Peek(most - ahead_.size());
    for (uint64_t task = begin; task < end; ++task) ahead_.Add({blocks_.Rank(task), task});
    gate_->Take(begin, end);
  }
}

const LookAhead::Entry* FreshTasks::PeekLongest(uint64_t cost_us_max) {
  if (awaits_below_ != 0) return nullptr;
  // What is more than it holds goes in its order until the rest fits. A look-ahead that always gave
  // away its longest would fill with short ones, and the long ones that come last would find too
  // little left to run beside them.
  FillLookAhead(FitsLookAhead() ? LookAhead::kTasksMax : 1);
  if (ahead_.Longest(cost_us_max) == nullptr) FillLookAhead(LookAhead::kSearchedMax);
  // A task may have ended, or been adopted or cancelled, while it waited here.
  while (const LookAhead::Entry* entry = ahead_.Longest(cost_us_max)) {
    if (states_.IsFree(entry->task)) return entry;
    ahead_.Remove(entry);
  }
  return nullptr;
}

void FreshTasks::OnNewRanks() {
  const LookAhead old = TakeLookAhead();
  for (const LookAhead::Entry& entry : old.entries()) {
    if (states_.IsFree(entry.task)) ahead_.Add({blocks_.Rank(entry.task), entry.task});
  }
}

void FreshTasks::TakeLongest(uint64_t cost_us_max) {
  const LookAhead::Entry* entry = ahead_.Longest(cost_us_max);
  states_.Hold(entry->task);
  ahead_.Remove(entry);
}

}  // namespace fanmill::ventilator
