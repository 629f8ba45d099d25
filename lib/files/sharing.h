// The constants and measurements that the sink and the workers share when files pass between hosts.
// R210, R211
#ifndef FANMILL_LIB_FILES_SHARING_H_
#define FANMILL_LIB_FILES_SHARING_H_

#include <cstdint>
#include <string_view>

#include "lib/core/instant.h"

namespace fanmill {

// A smaller download comes from the sink, because a new connection would take longer.
inline constexpr uint64_t kSharedBytesMin = 1 << 20;
// A peer has this time for its first reply, and at least kPeerSilenceMin for each later one.
inline constexpr Duration kPeerPatience = Millis(750);
inline constexpr Duration kPeerSilenceMin = Seconds(1);
// After such a silence, the peer's kernel has this time to accept a new connection.
inline constexpr Duration kPeerKnockPatience = Millis(100);
// A worker that has files to serve reports to the sink about so often, with a heartbeat.
inline constexpr Duration kHolderReportsEvery = Seconds(5);

// A StoreRequest needs a batch, although those for sources and peers concern none.
inline constexpr uint32_t kNoBatchInParticular = 1;

// Returns the endpoint without its port.
inline std::string_view HostOfEndpoint(std::string_view endpoint) {
  return endpoint.substr(0, endpoint.rfind(':'));
}

// Measures a link by the time that pieces take on it, without the waits of their sender.
class LinkSpeed {
 public:
  void OnPiece(uint64_t packed_bytes, Duration took) {
    if (packed_bytes < kSampleBytesMin) return;
    if (busy_ > kMemory) bytes_ /= 2, busy_ /= 2;
    bytes_ += packed_bytes;
    busy_ += took;
  }
  // Returns 0 until it has enough samples.
  uint64_t BytesPerSecond() const {
    return busy_ < kBusyMin ? 0 : bytes_ * 1000 / static_cast<uint64_t>(busy_ / Millis(1));
  }

 private:
  static constexpr uint64_t kSampleBytesMin = 32 << 10;  // A smaller piece shows only the latency.
  static constexpr Duration kBusyMin = Millis(400);
  static constexpr Duration kMemory = Seconds(1);

  uint64_t bytes_ = 0;
  Duration busy_{0};
};

}  // namespace fanmill

#endif  // FANMILL_LIB_FILES_SHARING_H_
