#include "lib/core/flow/conversations.h"

#include <algorithm>
#include <span>
#include <utility>

namespace fanmill {
namespace {

constexpr Duration kPeerKeptFor = Seconds(120);
constexpr Duration kPeerSweepEvery = Seconds(10);
constexpr Duration kMarksTogether = Millis(20);

// Returns a number that a request shares with its reply, if that reply can be large. Otherwise it
// returns 0.
uint64_t ExchangeOf(const pb::Envelope& e) {
  const auto of_kind = [](uint64_t kind, uint64_t id) { return id == 0 ? 0 : id << 3 | kind; };
  return of_kind(1, e.read_request().request() | e.read_reply().request()) |
         of_kind(2, e.store_request().request() | e.store_reply().request()) |
         of_kind(3, e.values_request().request() | e.values_reply().request()) |
         of_kind(4, e.output_request().request() | e.output_reply().request()) |
         of_kind(5, e.activity_request().request() | e.activity_reply().request()) |
         of_kind(6, e.peek().request() | e.peeked().request()) |
         of_kind(7, e.spec_request().batch() | e.spec_reply().batch());
}

bool IsReplyOfExchange(const pb::Envelope& e) {
  return e.has_read_reply() || e.has_store_reply() || e.has_values_reply() ||
         e.has_output_reply() || e.has_activity_reply() || e.has_peeked() || e.has_spec_reply();
}

}  // namespace

std::optional<Message> Conversations::Receive(Instant now, PeerId from, const Wire& wire,
                                              Outbox& outbox) {
  const pb::Envelope& envelope = *wire.envelope;
  if (envelope.has_slice()) return OnSlice(now, from, wire, outbox);
  if (envelope.takes_slices()) AddPeer(now, from);
  const auto peer = peers_.find(from);
  if (peer == peers_.end() || !peer->second.flow.has_value()) {
    return envelope.has_credit() ? std::nullopt : std::optional<Message>(wire);
  }
  Outflow& flow = *peer->second.flow;
  if (envelope.has_credit()) {
    const uint64_t confirmed = flow.confirmed_bytes();
    if (!flow.OnCredit(now, envelope.credit())) return std::nullopt;
    peer->second.heard = now;
    if (flow.confirmed_bytes() > confirmed || flow.is_told_to_wait()) moved_ = now;
    Send(now, from, flow, outbox);
    return std::nullopt;
  }
  const uint64_t exchange = ExchangeOf(envelope);
  if (exchange == 0 || !flow.Has(exchange)) return wire;
  if (!IsReplyOfExchange(envelope)) return std::nullopt;
  flow.Withdraw(exchange);  // The reply proves that its request has arrived.
  return wire;
}

std::optional<Message> Conversations::OnSlice(Instant now, PeerId from, const Wire& wire,
                                              Outbox& outbox) {
  Inflows::Arrival arrival = inflows_.OnSlice(now, from, wire);
  if (arrival.has_moved) moved_ = now;
  for (Inflows::Answer& answer : arrival.answers) {
    pb::Envelope envelope = NewEnvelope(self_);
    *envelope.mutable_credit() = std::move(answer.credit);
    // A lane has only one direction.
    outbox.Send(answer.to.channel == Channel::kLane ? PeerId{Channel::kLease} : answer.to,
                std::move(envelope));
  }
  if (!arrival.joined.has_value()) return std::nullopt;
  Message message = DecodeJoined(from.channel, wire, *std::move(arrival.joined));
  const auto* const joined = std::get_if<Wire>(&message);
  if (joined == nullptr) return message;
  return Receive(now, from, *joined, outbox);
}

void Conversations::Divert(Instant now, size_t first, Outbox& outbox) {
  const auto needs_flow = [this](const Outgoing& each) { return NeedsFlow(each); };
  if (peers_.empty() || std::ranges::none_of(std::span(outbox.sent()).subspan(first), needs_flow))
    return;
  for (Outgoing& each : outbox.TakeFrom(first)) {
    if (!NeedsFlow(each)) {
      outbox.Send(std::move(each));
      continue;
    }
    std::optional<Outflow>& flow = peers_.at(each.to).flow;
    if (!flow.has_value()) flow.emplace(each.to, random_.Next());
    Wire& wire = std::get<Wire>(each.message);
    const uint64_t exchange = ExchangeOf(*wire.envelope);
    if (flow->UnsentMessages(0) < kUnsentMessagesMax)
      flow->Add(now, std::move(wire), {.tag = exchange});
    Send(now, each.to, *flow, outbox);
  }
}

bool Conversations::NeedsFlow(const Outgoing& outgoing) const {
  const auto* const wire = std::get_if<Wire>(&outgoing.message);
  if (wire == nullptr || outgoing.is_of_flow) return false;
  if (wire->envelope->has_slice() || wire->envelope->has_credit()) return false;
  // The other messages of a lease must not wait, and no rule orders them with these.
  const bool is_lease = outgoing.to.channel == Channel::kLease;
  if (is_lease && !IsReplyOfExchange(*wire->envelope)) return false;
  const auto peer = peers_.find(outgoing.to);
  if (peer == peers_.end()) return false;
  const std::optional<Outflow>& flow = peer->second.flow;
  if (!is_lease && flow.has_value() && flow->HasUnsent()) return true;
  return EncodedBytes(*wire) > kSliceBytesMin;
}

void Conversations::Send(Instant now, PeerId to, Outflow& flow, Outbox& outbox) {
  flow.Send(now, self_, outbox);
  if (flow.NextDeadline() == kNever) return;
  busy_.insert(to);
  due_ = std::min(due_, flow.NextDeadline() + kMarksTogether);
}

void Conversations::AddPeer(Instant now, PeerId peer) {
  if (peers_.size() < kConversationsMax || peers_.contains(peer)) peers_[peer].heard = now;
}

void Conversations::ForgetPeer(PeerId peer) { peers_.erase(peer); }

void Conversations::Tick(Instant now, Outbox& outbox) {
  if (now >= swept_ + kPeerSweepEvery) {
    swept_ = now;
    inflows_.Tick(now);
    std::erase_if(peers_,
                  [now](const auto& peer) { return now > peer.second.heard + kPeerKeptFor; });
  }
  if (now < due_) return;
  due_ = kNever;
  for (const PeerId id : std::exchange(busy_, {})) {
    const auto peer = peers_.find(id);
    if (peer == peers_.end()) continue;
    if (std::optional<Outflow>& flow = peer->second.flow; flow.has_value())
      Send(now, id, *flow, outbox);
  }
}

const Outflow* Conversations::FlowTo(PeerId peer) const {
  const auto found = peers_.find(peer);
  if (found == peers_.end()) return nullptr;
  const std::optional<Outflow>& flow = found->second.flow;
  return flow.has_value() ? &*flow : nullptr;
}

}  // namespace fanmill
