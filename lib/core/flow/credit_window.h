// CreditWindow: decides how many bytes a flow may have on their way, and the size of its slices.
// TCP shares the link. The window only keeps the sender's own queue short, so that a later message
// does not wait for long. R247
#ifndef FANMILL_LIB_CORE_FLOW_CREDIT_WINDOW_H_
#define FANMILL_LIB_CORE_FLOW_CREDIT_WINDOW_H_

#include <cstdint>

#include "lib/core/instant.h"

namespace fanmill {

// A message up to this size is never cut.
inline constexpr uint64_t kSliceBytesMin = 4 << 10;
inline constexpr uint64_t kWindowBytesFirst = 32 << 10;
inline constexpr uint64_t kWindowBytesMax = 16 << 20;

class CreditWindow {
 public:
  // Describes the moment at which a slice or a mark was sent.
  struct Sample {
    Instant sent;
    uint64_t bytes;       // on their way, including its own
    Instant oldest_sent;  // of those bytes
  };

  void OnCredit(Instant now, const Sample& answered);
  // Call this before each frame with payload. After a rest, the link may have other users.
  void OnSend(Instant now);

  uint64_t bytes() const { return bytes_; }
  Duration round_trip() const { return round_trip_; }
  uint64_t SliceBytes() const;
  // Returns about as many bytes as the link is known to carry in this time.
  uint64_t BytesIn(Duration time) const;

 private:
  Duration Aim() const;

  uint64_t bytes_ = kWindowBytesFirst;
  uint64_t quick_bytes_ = 0;  // These cross the link within a moment.
  Duration round_trip_ = Seconds(1);
  Instant last_sent_{};
};

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_FLOW_CREDIT_WINDOW_H_
