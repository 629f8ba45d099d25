// PageSize: decides how many bytes of results a reader requests at once. The link idles for a round
// trip between two pages, but results appear only with their whole page.
#ifndef FANMILL_LIB_CORE_FLOW_PAGE_SIZE_H_
#define FANMILL_LIB_CORE_FLOW_PAGE_SIZE_H_

#include <algorithm>
#include <cstdint>

#include "lib/core/instant.h"

namespace fanmill {

class PageSize {
 public:
  static constexpr uint64_t kBytesMin = 256 << 10;
  static constexpr uint64_t kNearBytes = 1 << 20;
  static constexpr uint64_t kBytesMax = 4 << 20;

  uint64_t bytes() const {
    const auto wanted = std::min(kRoundTrips * round_trip_, kWantedMax);
    const uint64_t fitting = bytes_per_s_ * static_cast<uint64_t>(wanted.count()) / 1'000'000;
    return std::clamp(fitting, is_quick_ ? kNearBytes : kBytesMin, kBytesMax);
  }
  // Returns true if the distance may be the reason for a slow page.
  bool NeedsRoundTrip() const { return is_slow_ && round_trip_ == Duration{0}; }

  void OnRoundTrip(Duration round_trip) { round_trip_ = round_trip; }
  void OnPage(Duration taken, bool is_full) {
    if (is_full)
      bytes_per_s_ =
          bytes() * 1'000'000 / static_cast<uint64_t>(std::max<int64_t>(taken.count(), 1));
    round_trip_ = std::min(round_trip_, taken);
    is_quick_ = is_full && taken < kQuickWithin;
    is_slow_ = is_full && !is_quick_;
  }

 private:
  static constexpr Duration kQuickWithin = Millis(100);
  static constexpr int kRoundTrips = 6;  // for one page
  static constexpr Duration kWantedMax = Seconds(4);

  Duration round_trip_{0};
  uint64_t bytes_per_s_ = 0;  // of the last full page
  bool is_quick_ = false;
  bool is_slow_ = false;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_FLOW_PAGE_SIZE_H_
