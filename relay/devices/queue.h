// Queue: the Guide's request-reply broker, with one DEALER to the cluster for each connection of
// its ROUTER. The cluster therefore sees each peer come and go, and a peer that does not read holds
// up no other one. R132
#ifndef FANMILL_RELAY_DEVICES_QUEUE_H_
#define FANMILL_RELAY_DEVICES_QUEUE_H_

#include <sys/types.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>

#include "relay/devices/end.h"

namespace fanmill::relay {

class Queue {
 public:
  // A connection of a worker or a client.
  struct Peer {
    uint64_t id = 0;
    uint64_t incarnation = 0;  // for the filters: of its worker, once it is known
  };
  // May change a frame. Returns false to drop it.
  using Filter = std::function<bool(Peer&, Frame&)>;

  Queue(Site& site, Entrance entrance, Filter on_request = {}, Filter on_reply = {});

  // Closes the connections to an earlier endpoint. Requests are dropped while it is empty.
  void LeadTo(const std::string& endpoint);
  // Answers in the place of the cluster.
  void Reply(const Peer& peer, const Frame& frame) { front_.Send(frame, peer.id); }
  // Closes the connections of peers that have been gone for a few calls. Until then, their
  // last message can still leave, such as the report of a guardian.
  void Sweep();

 private:
  struct Link {
    Peer peer;
    int descriptor;  // of the peer's connection
    ino_t inode;     // of that descriptor while the connection lasts
    std::unique_ptr<End> back;
    std::optional<Frame> held = {};  // a reply for which the peer had no room
    int sweeps_gone = 0;
  };

  void PassRequests();
  Link* LinkFor(const Received& request);
  void PassReplies(uint64_t id);

  Site& site_;
  End front_;
  const Filter on_request_;
  const Filter on_reply_;
  std::string endpoint_;
  std::unordered_map<uint64_t, Link> links_;
};

}  // namespace fanmill::relay

#endif  // FANMILL_RELAY_DEVICES_QUEUE_H_
