// Pacer: spaces out a pass over all lanes. Each pass has a price in time, and the next one waits
// until that time has gone by. A quiet time saves up to `burst`, so rare passes never wait.
#ifndef FANMILL_VENTILATOR_SCHEDULE_PACER_H_
#define FANMILL_VENTILATOR_SCHEDULE_PACER_H_

#include <algorithm>
#include <cstdint>

#include "lib/core/instant.h"

namespace fanmill::ventilator {

// Returns the price of so many looks at a lane, or at a batch for a lane.
inline Duration PriceOfLooks(uint64_t looks) { return Micros(static_cast<int64_t>(looks / 2)); }

class Pacer {
 public:
  explicit Pacer(Duration burst) : burst_(burst) {}

  void Want() { is_wanted_ = true; }
  Instant due() const { return is_wanted_ ? next_ : kNever; }
  void OnPass(Instant now, Duration price) {
    is_wanted_ = false;
    next_ = std::max(next_, now - burst_) + price;
  }

 private:
  const Duration burst_;
  Instant next_{};
  bool is_wanted_ = false;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_SCHEDULE_PACER_H_
