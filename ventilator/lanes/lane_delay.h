// LaneDelay: measures the distance of a worker by its reports. It keeps the quickest round trip,
// because a full link or a busy host only adds to it. R24
#ifndef FANMILL_VENTILATOR_LANES_LANE_DELAY_H_
#define FANMILL_VENTILATOR_LANES_LANE_DELAY_H_

#include <algorithm>
#include <cstdint>
#include <optional>

#include "lib/core/instant.h"

namespace fanmill::ventilator {

class LaneDelay {
 public:
  void OnAsk(Instant now, uint64_t sequence) {
    if (!timed_.has_value()) timed_ = Ask{sequence, now};
  }
  void OnReport(Instant now, uint64_t sequence) {
    if (!timed_.has_value() || sequence < timed_->sequence) return;
    if (sequence == timed_->sequence)
      quickest_ = std::min(quickest_.value_or(Duration::max()), now - timed_->sent);
    timed_.reset();
  }

  // Returns 0 before the first measurement.
  Duration RoundTrip() const { return quickest_.value_or(Duration{0}); }

 private:
  struct Ask {
    uint64_t sequence;
    Instant sent;
  };

  std::optional<Ask> timed_;
  std::optional<Duration> quickest_;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_LANES_LANE_DELAY_H_
