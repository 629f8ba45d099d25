#include "lib/core/task_numbers.h"

#include <algorithm>
#include <iterator>

namespace fanmill {

TaskNumbers::TaskNumbers(const v1::Ranges& numbers) {
  uint64_t position = 0;
  uint64_t end = 0;
  for (int i = 0; i + 1 < numbers.step_size(); i += 2) {
    const Run& run = runs_.emplace_back(Run{position, end + numbers.step(i), numbers.step(i + 1)});
    position += run.count;
    end = run.number + run.count;
  }
}

uint64_t TaskNumbers::NumberOf(uint64_t position) const {
  if (runs_.empty()) return position + 1;
  const Run& run = *std::prev(std::ranges::upper_bound(runs_, position, {}, &Run::position));
  return run.number + (position - run.position);
}

RangeSet TaskNumbers::NumbersOf(const RangeSet& positions) const {
  RangeSet numbers;
  for (const auto& [first, end] : positions.ranges()) {
    uint64_t begin = first;
    auto next = std::ranges::upper_bound(runs_, begin, {}, &Run::position);
    for (; next != runs_.end() && next->position < end; begin = next++->position) {
      numbers.Add(NumberOf(begin), NumberOf(next->position - 1) + 1);
    }
    numbers.Add(NumberOf(begin), NumberOf(end - 1) + 1);
  }
  return numbers;
}

RangeSet TaskNumbers::PositionsOf(const RangeSet& numbers) const {
  RangeSet positions;
  for (const auto& [begin, end] : numbers.ranges()) {
    if (runs_.empty()) positions.Add(std::max<uint64_t>(begin, 1) - 1, end - 1);
    auto run = std::ranges::upper_bound(runs_, begin, {},
                                        [](const Run& each) { return each.number + each.count; });
    for (; run != runs_.end() && run->number < end; ++run) {
      positions.Add(run->position + (std::max(begin, run->number) - run->number),
                    run->position + std::min(end - run->number, run->count));
    }
  }
  return positions;
}

RangeSet PartnersOf(const v1::Spec& spec, const RangeSet& numbers) {
  return TaskNumbers(spec.partners()).NumbersOf(TaskNumbers().PositionsOf(numbers));
}

RangeSet FollowersOf(const v1::Spec& spec, const RangeSet& partners) {
  return TaskNumbers().NumbersOf(TaskNumbers(spec.partners()).PositionsOf(partners));
}

}  // namespace fanmill
