// WorkerLanes: a streamer on a port of its own for the lane of each worker behind the relay. It
// learns of lanes from the messages of the lease channel. R132
#ifndef FANMILL_RELAY_WORKER_LANES_H_
#define FANMILL_RELAY_WORKER_LANES_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <unordered_map>

#include "absl/status/statusor.h"
#include "lib/net/lanes.h"
#include "relay/devices/queue.h"
#include "relay/devices/streamer.h"
#include "relay/gate/gate.h"

namespace fanmill::relay {

class WorkerLanes {
 public:
  WorkerLanes(Site& site, Gate& gate, LaneOptions options, size_t lanes_max);

  // The filters of the lease channel's queue. OnReply replaces the endpoint of a grant, and drops a
  // grant for which there is no lane; the worker then asks again (R20).
  static bool OnRequest(Queue::Peer& peer, const Frame& frame);
  bool OnReply(const Queue::Peer& peer, Frame& frame);

  // Closes the lanes that the ventilator has given up, and those of earlier ventilators.
  void Sweep(const Target& ventilator);

 private:
  struct Lane {
    uint64_t token;
    Target target;
    uint64_t connection;  // that received its last grant
    Instant heard;        // the ventilator's last message to its worker
    Address address;      // for the worker
    std::unique_ptr<Streamer> streamer;
  };
  using ByIncarnation = std::unordered_map<uint64_t, Lane>;

  absl::StatusOr<std::string> Grant(const Queue::Peer& peer, uint64_t token, const Target& target);
  absl::StatusOr<Entrance> Listen(uint64_t token);
  ByIncarnation::iterator Close(ByIncarnation::iterator lane);

  Site& site_;
  Gate& gate_;
  const LaneOptions options_;
  const size_t lanes_max_;
  PortPool ports_;
  ByIncarnation lanes_;
};

}  // namespace fanmill::relay

#endif  // FANMILL_RELAY_WORKER_LANES_H_
