#include "relay/worker_lanes.h"

#include <fmt/format.h>

#include <iterator>
#include <utility>

#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "relay/endpoints.h"

namespace fanmill::relay {
namespace {

// The ventilator asks each worker at least every 10 s. A lane has to close before the ventilator
// gives its port to another worker, or the relay would receive half of that worker's chunks.
constexpr Duration kLaneSilenceMax = kPortRest - Seconds(2);

}  // namespace

// After a restart, a worker tries its old port until its next grant. If the port belongs to another
// worker by then, some chunks are lost and sent again (R22, R33). A random start makes that less
// likely.
WorkerLanes::WorkerLanes(Site& site, Gate& gate, LaneOptions options, size_t lanes_max)
    : site_(site),
      gate_(gate),
      options_(std::move(options)),
      lanes_max_(lanes_max),
      ports_(options_.ports.first, options_.ports.last, RandomId()) {}

bool WorkerLanes::OnRequest(Queue::Peer& peer, const Frame& frame) {
  if (peer.incarnation != 0) return true;
  if (const std::optional<pb::Envelope> request = ParseEnvelope(frame)) {
    peer.incarnation = request->epoch();
  }
  return true;
}

bool WorkerLanes::OnReply(const Queue::Peer& peer, Frame& frame) {
  std::optional<pb::Envelope> parsed = ParseEnvelope(frame);
  if (!parsed.has_value()) return true;
  pb::Envelope& reply = *parsed;
  if (const auto lane = lanes_.find(peer.incarnation); lane != lanes_.end()) {
    lane->second.heard = Now();
    if (reply.lease_reply().unknown()) Close(lane);
  }
  if (!reply.has_lease_grant()) return true;
  const pb::LeaseGrant& grant = reply.lease_grant();
  const absl::StatusOr<std::string> endpoint =
      Grant(peer, grant.lane(), {grant.endpoint(), reply.epoch(), reply.cluster()});
  if (!endpoint.ok()) {
    site_.warnings.Log("no_lane", std::string(endpoint.status().message()));
    return false;
  }
  reply.mutable_lease_grant()->set_endpoint(*endpoint);
  frame = FrameOf(reply);
  return true;
}

absl::StatusOr<std::string> WorkerLanes::Grant(const Queue::Peer& peer, uint64_t token,
                                               const Target& target) {
  if (const auto found = lanes_.find(peer.incarnation); found != lanes_.end()) {
    Lane& lane = found->second;
    if (lane.token == token && lane.target == target) {  // R21
      // A worker opens new sockets if its lane is silent (R23). The fault may be behind the relay.
      if (std::exchange(lane.connection, peer.id) != peer.id) lane.streamer->Reconnect();
      return lane.address.Endpoint();
    }
    Close(found);
  }
  absl::StatusOr<Entrance> entrance = Listen(token);
  if (!entrance.ok()) return entrance.status();
  Address address = entrance->port->address;
  if (!options_.advertise_host.empty()) address.host = options_.advertise_host;
  auto streamer = std::make_unique<Streamer>(site_, *std::move(entrance), token);
  streamer->LeadTo(target);
  lanes_[peer.incarnation] = {token, target, peer.id, Now(), address, std::move(streamer)};
  return address.Endpoint();
}

absl::StatusOr<Entrance> WorkerLanes::Listen(uint64_t token) {
  if (lanes_.size() >= lanes_max_) {
    return absl::ResourceExhaustedError(fmt::format(
        "this relay serves {} workers, its maximum; raise ulimit -n or start another relay",
        lanes_max_));
  }
  const std::string& host = options_.listen.host;
  if (options_.ports.first == 0)
    return gate_.Open(site_.sockets, Channel::kLane, {host, 0, ""}, token);
  const Instant now = Now();
  while (const std::optional<uint16_t> taken = ports_.Take(now)) {
    const uint16_t port = *taken;
    absl::StatusOr<Entrance> entrance =
        gate_.Open(site_.sockets, Channel::kLane, {host, port, ""}, token);
    if (entrance.ok()) return entrance;
    ports_.GiveBack(port, now);
  }
  return absl::ResourceExhaustedError(
      fmt::format("no free port for another worker in {}-{}; widen --lane-ports of the relay",
                  options_.ports.first, options_.ports.last));
}

void WorkerLanes::Sweep(const Target& ventilator) {
  const Instant now = Now();
  for (auto at = lanes_.begin(); at != lanes_.end();) {
    const Lane& lane = at->second;
    const bool is_over = lane.target.cluster != ventilator.cluster ||
                         lane.target.epoch < ventilator.epoch ||
                         now >= lane.heard + kLaneSilenceMax;
    at = is_over ? Close(at) : std::next(at);
  }
}

WorkerLanes::ByIncarnation::iterator WorkerLanes::Close(ByIncarnation::iterator lane) {
  if (options_.ports.first != 0) ports_.GiveBack(lane->second.address.port, Now());
  return lanes_.erase(lane);
}

}  // namespace fanmill::relay
