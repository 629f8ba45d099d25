#include "relay/relay.h"

#include <spdlog/spdlog.h>

#include <functional>
#include <utility>

#include "lib/core/wire.h"
#include "lib/os/clock.h"

namespace fanmill::relay {
namespace {

constexpr Duration kSweepEvery = Seconds(1);

// The same distances from the first port as in a cluster, so that one firewall rule fits both.
constexpr std::pair<Channel, uint16_t> kPortOffsets[] = {
    {Channel::kControl, 0}, {Channel::kSignal, 1}, {Channel::kResults, 2},
    {Channel::kLease, 4},   {Channel::kFacts, 5},  {Channel::kIntake, 6}};

}  // namespace

absl::StatusOr<std::unique_ptr<Relay>> Relay::Open(Site& site, Gate& gate,
                                                   const RelayOptions& options) {
  OwnEndpoints own;
  std::map<Channel, Entrance> entrances;
  for (const auto& [channel, offset] : kPortOffsets) {
    Address address = options.lanes.listen;
    if (address.port != 0) address.port += offset;
    absl::StatusOr<Entrance> entrance = gate.Open(site.sockets, channel, address);
    if (!entrance.ok()) return entrance.status();
    address = entrance->port->address;
    if (!options.lanes.advertise_host.empty()) address.host = options.lanes.advertise_host;
    own[channel] = address.Endpoint();
    entrances.emplace(channel, *std::move(entrance));
  }
  return std::unique_ptr<Relay>(
      new Relay(site, gate, options, std::move(own), std::move(entrances)));
}

Relay::Relay(Site& site, Gate& gate, const RelayOptions& options, OwnEndpoints own,
             std::map<Channel, Entrance> entrances)
    : site_(site),
      options_(options),
      own_(std::move(own)),
      lanes_(site, gate, options.lanes, options.workers_max),
      control_(site, std::move(entrances.at(Channel::kControl)),
               std::bind_front(&Relay::OnControlRequest, this),
               [this](Queue::Peer&, Frame& frame) { return OnControlReply(frame); }),
      lease_(site, std::move(entrances.at(Channel::kLease)), WorkerLanes::OnRequest,
             std::bind_front(&WorkerLanes::OnReply, &lanes_)),
      intake_(site, std::move(entrances.at(Channel::kIntake))),
      facts_(site, std::move(entrances.at(Channel::kFacts))),
      signals_(site, std::move(entrances.at(Channel::kSignal))),
      results_(site, std::move(entrances.at(Channel::kResults))),
      ask_timer_(site.poller, Watch::kNoDescriptor, [this](uint32_t) { Ask(); }),
      sweep_timer_(site.poller, Watch::kNoDescriptor, [this](uint32_t) { Sweep(); }) {
  control_.LeadTo(options.controller);
  Ask();
  Sweep();
}

bool Relay::OnControlRequest(const Queue::Peer& peer, Frame& frame) {
  pb::Envelope request = ParseEnvelope(frame).value_or(pb::Envelope());
  if (!request.has_hello()) return true;
  if (const std::optional<pb::Envelope> refusal = RefusalOf(request.role(), options_.name)) {
    control_.Reply(peer, FrameOf(*refusal));
    return false;
  }
  if (request.hello().via().empty()) request.mutable_hello()->set_via(options_.name);
  frame = FrameOf(request);
  return true;
}

bool Relay::OnControlReply(Frame& frame) {
  if (std::optional<pb::Envelope> parsed = ParseEnvelope(frame)) {
    pb::Envelope& reply = *parsed;
    Learn(reply);
    ReplaceEndpoints(own_, reply);
    frame = FrameOf(reply);
  }
  return true;
}

void Relay::Learn(pb::Envelope& message) {
  const pb::ClusterState* const state = StateIn(message);
  if (state == nullptr) return;
  const Target ventilator = upstream_.TargetOf(Channel::kLease);
  upstream_.Learn(message, *state);
  const Target& lease = upstream_.TargetOf(Channel::kLease);
  if (lease != ventilator) lanes_.Sweep(lease);
  lease_.LeadTo(lease.endpoint);
  intake_.LeadTo(upstream_.TargetOf(Channel::kIntake).endpoint);
  facts_.LeadTo(upstream_.TargetOf(Channel::kFacts).endpoint);
  signals_.LeadTo(upstream_.TargetOf(Channel::kSignal));
  results_.LeadTo(upstream_.TargetOf(Channel::kResults));
}

void Relay::Sweep() {
  for (Queue* queue : {&control_, &lease_, &intake_, &facts_}) queue->Sweep();
  lanes_.Sweep(upstream_.TargetOf(Channel::kLease));
  sweep_timer_.CallAt(Now() + kSweepEvery);
}

void Relay::Ask() {
  const Upstream::Step step = upstream_.Tick(Now());
  ask_timer_.CallAt(upstream_.NextDeadline());
  if (!AwaitsHandshake() && step == Upstream::Step::kAskOnNewSocket) {
    if (controller_ != nullptr) {
      site_.warnings.Log("no_answer controller=" + options_.controller,
                         "no reply from the controller; retrying. To find the cause, run fanmill "
                         "doctor on this machine with the same --controller and --key");
    }
    has_contact_ = false;
    connected_at_ = Now();
    controller_ = End::Connect(site_, Channel::kControl, options_.controller, [this] {
      while (const std::optional<Received> answer = controller_->Receive()) OnAnswer(answer->frame);
    });
  }
  if (step == Upstream::Step::kWait || controller_ == nullptr) return;
  pb::Envelope hello = NewEnvelope({pb::CLIENT, 0, 0});
  hello.mutable_hello()->set_name(options_.name);
  controller_->Send(FrameOf(hello));
}

// It also measures the distance if the first reply is late. R266
bool Relay::AwaitsHandshake() const {
  const absl::StatusOr<Address> address = ParseEndpoint(options_.controller);
  if (has_contact_ || controller_ == nullptr || !address.ok()) return false;
  const Distance distance = site_.sockets.DistanceTo(*address);
  distance.OnSilence(connected_at_);
  return distance.MayBeConnecting(connected_at_);
}

void Relay::OnAnswer(const Frame& frame) {
  const Message message = Decode(Channel::kControl, frame);
  const Wire* const wire = std::get_if<Wire>(&message);
  if (wire == nullptr) return;
  upstream_.OnAnswer(Now());
  pb::Envelope answer = *wire->envelope;
  if (answer.has_refused()) return site_.warnings.Log("rejected", answer.refused().reason());
  if (!std::exchange(has_contact_, true))
    spdlog::info("event=connected controller={}", options_.controller);
  Learn(answer);
}

}  // namespace fanmill::relay
