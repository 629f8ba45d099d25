// Operations on whole RangeSets.
#ifndef FANMILL_LIB_CORE_RANGE_ALGEBRA_H_
#define FANMILL_LIB_CORE_RANGE_ALGEBRA_H_

#include <algorithm>
#include <cstdint>
#include <iterator>

#include "lib/core/range_set.h"

namespace fanmill {

// Returns the first range that ends after `number`.
inline auto RangeFrom(const RangeSet& set, uint64_t number) {
  auto range = set.ranges().upper_bound(number);
  if (range != set.ranges().begin() && std::prev(range)->second > number) --range;
  return range;
}

// Calls `visit(first, last)` for each run [first, last) that the set has within [begin, end).
template <class Visit>
void ForEachRun(const RangeSet& set, uint64_t begin, uint64_t end, const Visit& visit) {
  for (auto at = RangeFrom(set, begin); at != set.ranges().end() && at->first < end; ++at) {
    visit(std::max(at->first, begin), std::min(at->second, end));
  }
}

inline RangeSet Intersect(const RangeSet& a, const RangeSet& b) {
  const bool is_a_smaller = a.range_count() < b.range_count();
  RangeSet both;
  for (const auto& [begin, end] : (is_a_smaller ? a : b).ranges()) {
    ForEachRun(is_a_smaller ? b : a, begin, end,
               [&both](uint64_t first, uint64_t last) { both.Add(first, last); });
  }
  return both;
}

inline RangeSet Unite(RangeSet set, const RangeSet& others) {
  for (const auto& [begin, end] : others.ranges()) set.Add(begin, end);
  return set;
}

inline RangeSet Subtract(RangeSet from, const RangeSet& others) {
  const RangeSet both = Intersect(from, others);
  for (const auto& [begin, end] : both.ranges()) from.Remove(begin, end);
  return from;
}

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_RANGE_ALGEBRA_H_
