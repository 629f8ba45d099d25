// One direction of a link with a rate. Its streams share the rate equally, as TCP connections do
// in the long run, and each stream keeps its order. It models no loss of packets and no slow start.
#ifndef FANMILL_TESTS_SIM_BOTTLENECK_H_
#define FANMILL_TESTS_SIM_BOTTLENECK_H_

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <set>
#include <utility>

#include "tests/sim/scheduler.h"

namespace fanmill::sim {

inline constexpr uint64_t kSegmentBytes = 1448;
inline constexpr uint64_t kSegmentHeaderBytes = 66;  // Ethernet, IP and TCP

class Bottleneck {
 public:
  Bottleneck(Scheduler& scheduler, Duration delay, Duration queue)
      : scheduler_(scheduler), delay_(delay), queue_(queue) {}
  Bottleneck(const Bottleneck&) = delete;

  void SetRate(uint64_t kbit_per_s);
  // Calls `on_sent` when the last byte has left. The frame then needs Latency() to arrive.
  // REQUIRES: SetRate was called.
  void Add(uint64_t stream, uint64_t connection, uint64_t bytes, std::function<void()> on_sent);
  // Deletes the frames of the connection that have not left completely. Returns their number.
  size_t Drop(uint64_t stream, uint64_t connection);

  // Returns the delay, plus the wait in the router's queue, which the busy streams keep full.
  Duration Latency() const;
  uint64_t carried_bytes() const { return static_cast<uint64_t>(carried_bytes_); }

 private:
  struct Parcel {
    uint64_t connection;
    uint64_t bytes;  // with headers
    std::function<void()> on_sent;
  };
  struct Stream {
    std::list<Parcel> parcels;
    double ends_at = 0;  // The first parcel has left when `share_` reaches this.
  };

  void Advance();
  void BeginNext(uint64_t stream);
  void Arm();
  void SendDue();

  Scheduler& scheduler_;
  Duration delay_;
  Duration queue_;
  double bytes_per_us_ = 0;
  std::map<uint64_t, Stream> streams_;          // Only busy streams have an entry.
  std::set<std::pair<double, uint64_t>> ends_;  // of each stream
  double share_ = 0;  // the bytes that a stream has sent if it was always busy
  double carried_bytes_ = 0;
  uint64_t waiting_bytes_ = 0;
  Instant advanced_{};
  Instant armed_ = kNever;
};

}  // namespace fanmill::sim

#endif  // FANMILL_TESTS_SIM_BOTTLENECK_H_
