#include "ventilator/batch/outcomes.h"

#include <algorithm>

#include "lib/core/range_algebra.h"

namespace fanmill::ventilator {

// ---- learning -----------------------------------------------------------------------------------

void Outcomes::SetNumbers(const v1::Ranges& numbers) {
  numbers_.emplace(numbers);
  is_all_new_ = true;
}

void Outcomes::SetTasks(uint64_t tasks) {
  if (std::exchange(tasks_, tasks) != tasks) is_all_new_ = true;
}

void Outcomes::AddOk(uint64_t begin, uint64_t end) {
  for (uint64_t task = begin; task < end; ++task) {
    if (!failed_.Test(task)) ok_.Set(task);
  }
  marked_below_ = std::max(marked_below_, end);
  news_.Add(begin, end);
}

void Outcomes::AddFailed(uint64_t task) {
  if (ok_.Test(task)) return;
  failed_.Set(task);
  marked_below_ = std::max(marked_below_, task + 1);
  news_.Add(task);
}

void Outcomes::Remove(uint64_t task) {
  for (Bitmap* bits : {&ok_, &failed_, &cancelled_}) bits->Clear(task);
}

void Outcomes::OnClosed(const v1::BatchClosed& closed) {
  SetTasks(std::min(closed.ok() + closed.failed() + closed.cancelled_tasks(), kTasksPerBatchMax));
  const bool knows_failed = failed_.count() == closed.failed();
  if (knows_failed && closed.cancelled_tasks() == 0) {
    SetRest(Fate::kOk);
  } else if (ok_.count() == closed.ok() && closed.cancelled_tasks() == 0) {
    SetRest(Fate::kFailed);
  } else if (ok_.count() == closed.ok() && knows_failed) {
    SetRest(Fate::kCancelled);
  }
}

void Outcomes::GiveUp() { SetRest(Fate::kDeleted); }

void Outcomes::SetRest(Fate fate) {
  if (is_final()) return;
  rest_ = fate;
  is_all_new_ = true;
}

// ---- judging ------------------------------------------------------------------------------------

Outcomes::Verdicts Outcomes::Judge(const RangeSet& numbers) const {
  if (!has_numbers()) return {{}, rest_ == Fate::kDeleted ? numbers : RangeSet()};
  const RangeSet positions = numbers_->PositionsOf(numbers);
  RangeSet ok;
  RangeSet open;
  for (const auto& [first, last] : positions.ranges()) {
    for (uint64_t begin = first; begin < last;) {
      const auto [fate, end] = RunAt(begin, last);
      if (fate == Fate::kOk) ok.Add(begin, end);
      if (fate == Fate::kOpen) open.Add(begin, end);
      begin = end;
    }
  }
  Verdicts verdicts{numbers_->NumbersOf(ok), {}};
  verdicts.doomed = Subtract(Subtract(numbers, verdicts.ok), numbers_->NumbersOf(open));
  return verdicts;
}

std::pair<Outcomes::Fate, uint64_t> Outcomes::RunAt(uint64_t begin, uint64_t end) const {
  if (begin >= tasks_) return {Fate::kMissing, end};
  end = std::min(end, tasks_);
  if (failed_.Test(begin)) return {Fate::kFailed, begin + 1};
  if (begin >= marked_below_) return {rest_, end};
  end = std::min(end, marked_below_);
  const bool is_ok = ok_.Test(begin);
  uint64_t task = begin + 1;
  while (task < end && ok_.Test(task) == is_ok && !failed_.Test(task)) ++task;
  return {is_ok ? Fate::kOk : rest_, task};
}

std::string Outcomes::Reason(uint64_t number) const {
  Fate fate = rest_;
  if (has_numbers()) {
    RangeSet numbers;
    numbers.Add(number);
    const auto [begin, end] = numbers_->PositionsOf(numbers).TakeRun(1);
    fate = begin == end ? Fate::kMissing : RunAt(begin, end).first;
    if (fate == Fate::kFailed && cancelled_.Test(begin)) fate = Fate::kCancelled;
  }
  const std::string task = "task " + std::to_string(number);
  const std::string batch = "batch " + std::to_string(batch_);
  switch (fate) {
    case Fate::kFailed:
      return task + " of " + batch + " failed";
    case Fate::kCancelled:
      return task + " of " + batch + " was cancelled";
    case Fate::kMissing:
      return batch + " has no " + task;
    case Fate::kDeleted:
      return "the results of " + batch + " were deleted";
    default:
      return "";
  }
}

RangeSet Outcomes::NewNumbers() const {
  return has_numbers() ? numbers_->NumbersOf(news_) : RangeSet();
}

void Outcomes::ClearNews() {
  news_.Clear();
  is_all_new_ = false;
}

}  // namespace fanmill::ventilator
