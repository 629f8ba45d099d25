// Window: how many large requests a connection to the store has in flight. It allows as many as the
// link moves in its shortest round trip plus 50 ms, so that small messages on the same link wait no
// longer than that. R179
#ifndef FANMILL_LIB_FILES_WINDOW_H_
#define FANMILL_LIB_FILES_WINDOW_H_

#include <algorithm>
#include <cstddef>

#include "lib/core/instant.h"

namespace fanmill {

inline constexpr size_t kStoreRequestsMax = 8;  // in flight; a relay has room for so many

class Window {
 public:
  size_t size() const { return size_; }
  // Returns the time after which a request without a reply is sent again.
  Duration patience() const { return std::clamp(4 * longest_, kPatienceMin, kPatienceMax); }

  void OnReply(Duration round_trip, bool is_large) {
    shortest_ = std::min(shortest_, round_trip);
    longest_ = std::max(round_trip, longest_ - longest_ / 8);
    if (!is_large) return;
    const bool has_queue = round_trip > shortest_ + kQueueMax;
    size_ = std::clamp<size_t>(has_queue ? size_ - 1 : size_ + 1, 1, kStoreRequestsMax);
  }
  // The link may be very slow, so the next request gets twice the time.
  void OnSilence() {
    longest_ = patience() / 2;
    size_ = 1;
  }

 private:
  static constexpr Duration kQueueMax = Millis(50);
  static constexpr Duration kPatienceMin = Seconds(2);
  static constexpr Duration kPatienceMax = Seconds(32);

  size_t size_ = 2;
  Duration shortest_ = Duration::max();
  Duration longest_{0};  // lately
};

}  // namespace fanmill

#endif  // FANMILL_LIB_FILES_WINDOW_H_
