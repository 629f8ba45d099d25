// Relay: the devices for all channels between a cluster and the workers and clients of another
// network. It stores nothing: its death is a lost connection. R132
#ifndef FANMILL_RELAY_RELAY_H_
#define FANMILL_RELAY_RELAY_H_

#include <cstddef>
#include <map>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "relay/devices/forwarder.h"
#include "relay/devices/queue.h"
#include "relay/devices/streamer.h"
#include "relay/endpoints.h"
#include "relay/upstream.h"
#include "relay/worker_lanes.h"

namespace fanmill::relay {

struct RelayOptions {
  std::string name;
  std::string controller;  // a numeric endpoint
  LaneOptions lanes;       // also the address of the other channels
  size_t workers_max = 0;
};

class Relay {
 public:
  // Listens, and works from then on in the turns of the site's poller.
  static absl::StatusOr<std::unique_ptr<Relay>> Open(Site& site, Gate& gate,
                                                     const RelayOptions& options);

  const OwnEndpoints& endpoints() const { return own_; }

 private:
  Relay(Site& site, Gate& gate, const RelayOptions& options, OwnEndpoints own,
        std::map<Channel, Entrance> entrances);

  bool OnControlRequest(const Queue::Peer& peer, Frame& frame);
  bool OnControlReply(Frame& frame);
  void Learn(pb::Envelope& message);
  void Sweep();

  // The relay's own conversation with the controller.
  void Ask();
  bool AwaitsHandshake() const;
  void OnAnswer(const Frame& frame);

  Site& site_;
  const RelayOptions options_;
  const OwnEndpoints own_;
  Upstream upstream_;
  WorkerLanes lanes_;
  Queue control_;
  Queue lease_;
  Queue intake_;
  Queue facts_;
  Forwarder signals_;
  Streamer results_;
  std::unique_ptr<End> controller_;
  Instant connected_at_ = kNever;  // of that socket
  bool has_contact_ = false;
  Watch ask_timer_;
  Watch sweep_timer_;
};

}  // namespace fanmill::relay

#endif  // FANMILL_RELAY_RELAY_H_
