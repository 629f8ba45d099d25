#include "lib/net/loop.h"

#include <malloc.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <cstdio>
#include <utility>
#include <variant>

#include "lib/core/access.h"
#include "lib/core/check.h"
#include "lib/core/failed_results.h"
#include "lib/core/routes.h"
#include "lib/core/wire.h"
#include "lib/net/knock.h"
#include "lib/os/await_events.h"
#include "lib/os/clock.h"

namespace fanmill {
namespace {

// Of one socket in one turn: a flood on one must not keep the others, or a deadline, waiting.
constexpr int kMessagesPerTurnMax = 256;
// Sockets that are only sent on look at who came and went at least this often, to let go what
// belonged to those. Whoever sends on one looks anyway.
constexpr Duration kTouchEvery = Seconds(10);
// The heap would otherwise keep the memory of its busiest moment for months.
constexpr Duration kTrimEvery = Seconds(30);
constexpr size_t kBadFrameReasonsMax = 64;
constexpr Duration kOwnTicketPatience = Seconds(1);

}  // namespace

Loop::Loop(Sockets& sockets, LoopOptions options)
    : sockets_(sockets), options_(std::move(options)) {}

absl::StatusOr<Address> Loop::Bind(Channel channel, const Address& address) {
  FANMILL_CHECK(LineOf(channel) == nullptr, "a channel has one socket");
  absl::StatusOr<Sockets::Bound> bound = sockets_.Bind(channel, address);
  if (!bound.ok()) return bound.status();
  LineOf(channel) = std::make_unique<Line>(channel, true, std::move(bound->socket));
  lines_changed_ = true;
  return bound->address;
}

void Loop::AddLanes(LaneOptions options) { lanes_.emplace(sockets_, std::move(options)); }

void Loop::AddPeer(Channel channel, LocalPeer& peer) { peers_.push_back({channel, &peer}); }

int Loop::Run(Node& node) {
  node_ = &node;
  trim_at_ = Now() + kTrimEvery;
  node.Start(Now(), outbox_);
  // The journal's first page goes before anything from outside.
  CollectPeers();
  Flush();
  while (!node.Done()) Turn();
  TellNotices(*node_);
  for (const auto& [name, count] : node.Counters()) {
    spdlog::debug("event=counter name={} count={}", name, count);
  }
  return node.ExitCode();
}

void Loop::Turn() {
  Wait();
  ReturnUndelivered();
  for (size_t i = 0; i < polled_lines_.size(); ++i) {
    if (poll_[i].revents != 0 || polled_lines_[i]->HasMore()) ReceiveFrom(*polled_lines_[i]);
  }
  CollectPeers();
  const Instant now = Now();
  node_->Tick(now, outbox_);
#ifdef FANMILL_CHECK_INVARIANTS
  node_->CheckInvariants();
#endif
  Flush();
  TouchSendOnly(now);
  if (now >= trim_at_) {
    trim_at_ = now + kTrimEvery;
    malloc_trim(0);
  }
  TellNotices(*node_);
}

void Loop::PreparePoll() {
  if (!lines_changed_) return;
  lines_changed_ = false;
  poll_.clear();
  polled_lines_.clear();
  polled_peers_.clear();
  for (const std::unique_ptr<Line>& line : lines_) {
    if (line == nullptr || !line->receives()) continue;
    poll_.push_back({line->event_fd(), POLLIN, 0});
    polled_lines_.push_back(line.get());
  }
  for (size_t i = 0; i < peers_.size(); ++i) {
    if (peers_[i].peer->event_fd() < 0) continue;
    poll_.push_back({peers_[i].peer->event_fd(), POLLIN, 0});
    polled_peers_.push_back(i);
  }
}

Duration Loop::Patience() const {
  const bool more_to_do =
      !undelivered_.empty() || !to_node_.empty() ||
      std::ranges::any_of(peers_, [](const Peer& peer) { return peer.ready; }) ||
      std::ranges::any_of(polled_lines_, [](Line* line) { return line->HasMore(); });
  if (more_to_do) return Duration{0};
  return std::min(node_->NextDeadline(), touch_at_) - Now();
}

// By the sockets' own descriptors: zmq_poll asks every socket twice, at two system calls each, and
// that was most of what a turn cost.
void Loop::Wait() {
  PreparePoll();
  AwaitEvents(poll_, Patience());
  for (size_t i = 0; i < polled_peers_.size(); ++i) {
    if (poll_[polled_lines_.size() + i].revents != 0) peers_[polled_peers_[i]].ready = true;
  }
}

void Loop::ReturnUndelivered() {
  for (const Undeliverable& each : std::exchange(undelivered_, {})) {
    Give(PeerId{Channel::kNet}, each);
  }
  for (const Message& each : std::exchange(to_node_, {})) Give(PeerId{Channel::kNet}, each);
}

void Loop::ReceiveFrom(Line& line) {
  for (int i = 0; i < kMessagesPerTurnMax; ++i) {
    std::optional<Received> received = line.Receive();
    if (!received.has_value()) return;
    if (i == 0 && !line.bound()) attempts_.at(&line).silent_since = kNever;
    heard_control_ = heard_control_ || line.channel() == Channel::kControl;
    if (line.channel() == Channel::kControl || line.channel() == Channel::kLease) {
      quick_repeats_.Renew(Now(), SourceDescriptor(*received));
    }
    // A connection outlives the revocation of its ticket, so each message is checked. R227
    const bool admits_tickets = line.bound() && sockets_.tickets() != nullptr;
    const std::string_view user = admits_tickets ? SourceUser(*received) : kClusterUser;
    if (user == kClusterUser) {
      OnFrame(*received, nullptr);
    } else if (const KnownTickets::Entry ticket = sockets_.tickets()->Find(user); ticket.is_valid) {
      OnFrame(*received, ticket.bearer);
    } else if (ticket.bearer != nullptr) {
      Refuse(received->from, "revoked ticket of " + ticket.bearer->name,
             RevokedReply(line.channel(), *ticket.bearer));
    } else {
      Refuse(received->from, "unknown ticket", std::nullopt);  // An editor may be saving the file.
    }
  }
}

void Loop::OnFrame(const Received& received, const std::shared_ptr<const Bearer>& bearer) {
  const PeerId from = received.from;
  Message message = received.bad.empty() ? Decode(from.channel, received.frame)
                                         : Message(BadFrame{std::string(received.bad)});
  if (auto* wire = std::get_if<Wire>(&message))
    return GiveIfAllowed(from, std::move(*wire), bearer);
  Give(from, message);
  const auto* bad = std::get_if<BadFrame>(&message);
  if (bad == nullptr) return;
  LogBadFrame(from.channel, bad->reason);
  if (from.channel != Channel::kResults) return;
  if (std::optional<Wire> failed = FailedResultsOf(received.frame, bad->reason)) {  // R117
    GiveIfAllowed(from, *std::move(failed), bearer);
  }
}

void Loop::GiveIfAllowed(PeerId from, Wire wire, const std::shared_ptr<const Bearer>& bearer) {
  const pb::Envelope& envelope = *wire.envelope;
  if (bearer != nullptr && !MaySend(bearer->role, envelope)) {  // R226
    return Refuse(from,
                  fmt::format("forbidden {} of {}", BodyName(envelope.body_case()), bearer->name),
                  ForbiddenReply(from.channel, *bearer, envelope));
  }
  wire.bearer = bearer;
  Give(from, std::move(wire));
}

void Loop::Refuse(PeerId from, const std::string& reason, std::optional<Wire> reply) {
  LogBadFrame(from.channel, reason);
  if (reply.has_value()) outbox_.Send(from, *std::move(reply));
}

// Logs each reason at its first frame, and again whenever its count has doubled. A stranger cannot
// fill the log: beyond kBadFrameReasonsMax, reasons share one count.
void Loop::LogBadFrame(Channel channel, const std::string& reason) {
  std::pair<Channel, std::string> key(channel, reason);
  if (!bad_frames_.contains(key) && bad_frames_.size() >= kBadFrameReasonsMax) {
    key = {channel, "other reasons"};
  }
  const uint64_t count = ++bad_frames_[key];
  if (!std::has_single_bit(count)) return;
  spdlog::warn("event=bad_frame channel={} count={} reason={}", ChannelName(channel), count,
               Quoted(key.second));
}

void Loop::CollectPeers() {
  for (Peer& peer : peers_) {
    if (!std::exchange(peer.ready, false)) continue;
    collected_.clear();
    peer.peer->Collect(collected_);
    for (const Message& message : collected_) Give(PeerId{peer.channel}, message);
  }
}

void Loop::Give(PeerId from, const Message& message) {
  Trace(Direction::kIn, from, message);
  node_->Handle(Now(), from, message, outbox_);
}

void Loop::Flush() {
  for (Outgoing& each : outbox_.TakeJournalLast()) SendOut(each.to, std::move(each.message));
}

void Loop::SendOut(PeerId to, Message message) {
  Trace(Direction::kOut, to, message);
  if (to.channel == Channel::kNet) return OnRequest(message);
  if (!IsLocal(to.channel)) {
    const bool on_lane = to.channel == Channel::kLane && lanes_.has_value();
    return SendFrame(on_lane ? lanes_->Find(to.id) : LineOf(to.channel).get(), to, message);
  }
  for (Peer& peer : peers_) {
    if (peer.channel != to.channel) continue;
    if (peer.peer->Deliver(std::move(message))) peer.ready = true;
    return;
  }
  FANMILL_CHECK(false, "a message for a local peer that was never added");
}

void Loop::SendFrame(Line* line, PeerId to, const Message& message) {
  if (const auto attempt = attempts_.find(line); attempt != attempts_.end() && line->receives())
    attempt->second.distance.OnSilence(attempt->second.silent_since);
  const Sent sent = line == nullptr ? Sent::kUnreachable : line->Send(to.id, Encode(message));
  if (sent == Sent::kTaken) return;
  if (sent == Sent::kTooLarge) {
    spdlog::error("event=too_large_to_send channel={} limit_bytes={}", ChannelName(to.channel),
                  FrameBytesMax(to.channel));
  }
  undelivered_.push_back({to, sent == Sent::kUnreachable});
  if (sent == Sent::kNoRoom && to.channel == Channel::kControl) CheckOwnTicket();
}

// After a refused handshake, libzmq ends the connection, and the socket takes no more messages.
void Loop::CheckOwnTicket() {
  const std::optional<KeyPair>& key = sockets_.key();
  if (!key.has_value() || !key->ticket.has_value()) return;
  const Bearer& bearer = key->ticket->bearer;
  if (!absl::IsUnauthenticated(TryTicket(*key, kOwnTicketPatience))) return;
  if (std::optional<Wire> refusal = RevokedReply(Channel::kControl, bearer))
    to_node_.push_back(*std::move(refusal));
}

void Loop::OnRequest(Message& request) {
  std::visit(Overloaded{
                 [this](const OpenLane& open) { OpenLaneFor(open.lane); },
                 [this](const CloseLane& close) { CloseLaneOf(close.lane); },
                 [this](const Connect& connect) { ConnectLine(connect); },
                 [this](const Disconnect& disconnect) { CloseLine(LineOf(disconnect.channel)); },
                 [](const auto&) { FANMILL_CHECK(false, "not a request to the network"); },
             },
             request);
}

void Loop::OpenLaneFor(uint64_t lane) {
  FANMILL_CHECK(lanes_.has_value(), "this process has no lanes");
  absl::StatusOr<std::string> endpoint = lanes_->Open(lane, Now());
  if (endpoint.ok()) {
    to_node_.push_back(LaneOpened{lane, *std::move(endpoint)});
  } else {
    to_node_.push_back(LaneFailed{lane, std::string(endpoint.status().message())});
  }
}

void Loop::CloseLaneOf(uint64_t lane) {
  FANMILL_CHECK(lanes_.has_value(), "this process has no lanes");
  lanes_->Close(lane, Now());
}

void Loop::ConnectLine(const Connect& connect) {
  std::unique_ptr<Line>& line = LineOf(connect.channel);
  FANMILL_CHECK(line == nullptr || !line->bound(), "a listening socket does not connect");
  if (IsStillConnecting(line.get(), connect)) return;
  if (line != nullptr && connect.channel == Channel::kControl) NoteSilence(connect.endpoint);
  CloseLine(line);
  // The endpoint is another process's word: never resolved, and not everywhere may one go.
  absl::StatusOr<Address> address = ParseEndpoint(connect.endpoint);
  absl::StatusOr<zmq::socket_t> socket =
      address.ok() ? sockets_.Connect(connect.channel, *address, connect.prefixes, connect.lane)
                   : absl::StatusOr<zmq::socket_t>(address.status());
  if (!socket.ok()) {
    spdlog::warn("event=not_connected channel={} reason={}", ChannelName(connect.channel),
                 Quoted(std::string(socket.status().message())));
    return;
  }
  line = std::make_unique<Line>(connect.channel, false, *std::move(socket));
  attempts_.emplace(line.get(), Attempt{connect, sockets_.DistanceTo(*address), Now()});
}

// A node replaces a silent socket, but a new one would begin the same long handshake again. A
// worker with a silent lane also replaces its lease socket, which would cost a far one its lease.
// R266
bool Loop::IsStillConnecting(const Line* line, const Connect& connect) const {
  const auto attempt = attempts_.find(line);
  if (attempt == attempts_.end()) return false;
  const Connect& earlier = attempt->second.request;
  if (earlier.endpoint != connect.endpoint || earlier.prefixes != connect.prefixes ||
      earlier.lane != connect.lane) {
    return false;
  }
  return std::ranges::any_of(attempts_, [&](const auto& entry) {
    const Attempt& each = entry.second;
    const bool is_awaited = entry.first == line || (connect.channel == Channel::kLease &&
                                                    each.request.channel == Channel::kLane);
    return is_awaited && each.silent_since != kNever &&
           Now() < each.silent_since + each.distance.Stretch(Duration{0});
  });
}

void Loop::CloseLine(std::unique_ptr<Line>& line) {
  attempts_.erase(line.get());
  line.reset();
  lines_changed_ = true;
}

// Reports an unreachable controller at first, and then ever more rarely.
void Loop::NoteSilence(const std::string& controller) {
  if (heard_control_) {
    silences_ = 0;
    heard_control_ = false;
  }
  if (!std::has_single_bit(++silences_)) return;
  spdlog::warn("event=no_answer controller={} text={}", controller,
               Quoted("no reply from the controller; retrying. Check that it runs, that it listens "
                      "on this address (--controller), and, if the cluster has a key, that this "
                      "process uses the same one (--key). To find the cause, run fanmill doctor on "
                      "this machine"));
}

void Loop::TouchSendOnly(Instant now) {
  if (now < touch_at_) return;
  touch_at_ = After(now, kTouchEvery);
  for (const std::unique_ptr<Line>& line : lines_) {
    if (line != nullptr && !line->receives()) line->Touch();
  }
  if (lanes_.has_value()) lanes_->TouchAll();
}

void Loop::Trace(Direction direction, PeerId peer, const Message& message) {
  const bool print = options_.trace_messages && !IsLocal(peer.channel);
  if (!print && !spdlog::should_log(spdlog::level::trace)) return;
  const bool on_lane = peer.channel == Channel::kLane && lanes_.has_value();
  const bool bound =
      on_lane || (!IsLocal(peer.channel) && LineOf(peer.channel) && LineOf(peer.channel)->bound());
  const std::string line = TraceLine(direction, peer, bound, message);
  if (print) {
    std::fprintf(stderr, "%-18s %s\n", options_.program.c_str(), line.c_str());
  } else {
    spdlog::trace("event=message text={}", Quoted(line));
  }
}

}  // namespace fanmill
