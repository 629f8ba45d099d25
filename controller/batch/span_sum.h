// SpanSum: adds up amounts that each belong to a span of time. The controller learns of a batch's
// end only later, so the newest spans stay apart and can be cut there. R273
#ifndef FANMILL_CONTROLLER_BATCH_SPAN_SUM_H_
#define FANMILL_CONTROLLER_BATCH_SPAN_SUM_H_

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <vector>

#include "lib/core/instant.h"
#include "lib/core/limits.h"

namespace fanmill::control {

// The amount is spread evenly over the time.
struct Span {
  Instant from;
  Instant to;
  double amount = static_cast<double>((to - from).count());

  double Between(Instant start, Instant end) const {
    if (from >= start && to <= end) return amount;
    const Duration inside = std::min(to, end) - std::max(from, start);
    if (inside <= Duration{0}) return 0;
    return amount * static_cast<double>(inside.count()) / static_cast<double>((to - from).count());
  }
};

class SpanSum {
 public:
  static constexpr size_t kSpansMax = 4;

  SpanSum() = default;
  explicit SpanSum(uint64_t amount) : older_(static_cast<double>(amount)) {}

  // Adds the part of the span that follows `start`. A span that has grown replaces itself.
  void Add(const Span& span, Instant start) {
    if (!spans_.empty() && spans_.back().from == span.from) spans_.pop_back();
    start_ = start;
    spans_.push_back(span);
    if (spans_.size() <= kSpansMax) return;
    older_ += spans_.front().Between(start, kNever);
    spans_.erase(spans_.begin());
  }

  uint64_t Until(Instant end) const {
    double sum = older_;
    for (const Span& span : spans_) sum += span.Between(start_, end);
    return static_cast<uint64_t>(std::llround(std::min(sum, static_cast<double>(kDurationMax))));
  }

 private:
  double older_ = 0;
  Instant start_;
  std::vector<Span> spans_;
};

}  // namespace fanmill::control

#endif  // FANMILL_CONTROLLER_BATCH_SPAN_SUM_H_
