// Window: how many bytes of pieces a connection has in flight. It allows as many as the link moves
// in its shortest round trip plus a short queue, so that small messages on the same link wait no
// longer than that. R179
#ifndef FANMILL_LIB_FILES_WINDOW_H_
#define FANMILL_LIB_FILES_WINDOW_H_

#include <cstddef>
#include <cstdint>

#include "lib/core/instant.h"
#include "lib/core/limits.h"

namespace fanmill {

// The requests in flight to a sink. Their replies and credits fit into half the queue of
// its socket. Other workers take fewer.
inline constexpr size_t kStoreRequestsMax = 48;
inline constexpr size_t kPlainRequestsMax = 8;
inline constexpr uint64_t kSmallRequestBytesMax = 32 << 10;
// Only a long link gets a larger window than this.
inline constexpr uint64_t kNearWindowBytes = kPlainRequestsMax * kPieceBytesMax;
inline constexpr uint64_t kFarWindowBytesMax = 12 << 20;

class Window {
 public:
  // In all functions, `bytes` counts the pieces of one request or its reply, and `flying` those of
  // all requests in flight.
  void OnSend(Instant now, uint64_t bytes, uint64_t flying);  // `flying` is without the request
  void OnReply(Instant now, Duration round_trip, uint64_t bytes, uint64_t flying);  // and with it
  // Takes the round trip of any message.
  void OnRoundTrip(Duration round_trip);
  // The link may be very slow, so the next request gets twice the time.
  void OnSilence();

  // Returns from when a further request may leave, or kNever if it has to wait for a reply.
  Instant OpensAt(uint64_t flying) const;
  uint64_t bytes() const { return bytes_; }
  // Returns the shortest one so far, or 0.
  Duration round_trip() const { return shortest_ == kUnknown ? Duration{0} : shortest_; }
  // Returns the time after which a request without a reply is sent again.
  Duration patience() const;

 private:
  static constexpr Duration kUnknown = Seconds(3600);

  uint64_t bytes_ = 2 * kPieceBytesMax;
  Duration shortest_ = kUnknown;
  Duration longest_{0};  // lately
  // The rest is about large requests.
  Duration crossing_ = kUnknown;  // The last one has needed so much beyond shortest_.
  Instant began_{};               // the first one after a rest
  Instant sent_{};
  Instant rests_at_{};
};

}  // namespace fanmill

#endif  // FANMILL_LIB_FILES_WINDOW_H_
