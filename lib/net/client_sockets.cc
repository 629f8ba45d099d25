#include "lib/net/client_sockets.h"

#include <algorithm>
#include <utility>
#include <variant>
#include <zmq.hpp>

#include "lib/core/status_macros.h"
#include "lib/core/wire.h"
#include "lib/net/distance.h"
#include "lib/net/flow_line.h"
#include "lib/net/line.h"
#include "lib/net/pace.h"
#include "lib/net/sockets.h"
#include "lib/net/tcp.h"
#include "lib/os/await_events.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill {
namespace {

constexpr Duration kDealerStallMax = kStallLeases * Seconds(5);

absl::StatusOr<std::unique_ptr<Sockets>> OpenClientContext(const KeyPair* key,
                                                           bool insecure_network) {
  SocketsOptions options;
  options.insecure_network = insecure_network;
  if (key != nullptr) options.key = *key;
  return Sockets::Open(std::move(options));
}

// The end of the context waits up to `linger` for messages that are still queued.
absl::StatusOr<Line> ConnectLine(Sockets& sockets, Channel channel, const std::string& endpoint,
                                 const std::vector<std::string>& prefixes = {},
                                 Duration linger = Duration{0}) {
  absl::StatusOr<Address> address = ParseEndpoint(endpoint);
  if (!address.ok()) return address.status();
  absl::StatusOr<zmq::socket_t> socket = sockets.Connect(channel, *address, prefixes);
  if (!socket.ok()) return socket.status();
  socket->set(zmq::sockopt::linger, static_cast<int>(linger.count() / 1000));
  return Line(channel, false, *std::move(socket));
}

// Decode has just made the envelope, so no other code sees that it is moved.
v1::Envelope TakeEnvelope(const Wire& wire) {
  return std::move(const_cast<v1::Envelope&>(*wire.envelope));
}

class ConnectedDealer final : public Dealer {
 public:
  ConnectedDealer(Line line, Distance distance)
      : line_(std::move(line)), distance_(std::move(distance)) {}

  bool Send(const v1::Envelope& envelope) override {
    v1::Envelope request = envelope;
    request.set_takes_slices(has_flows_);
    const bool was_idle = !HasUnconfirmed();
    const bool is_taken = line_.Send(0, std::move(request));
    if (was_idle && HasUnconfirmed()) used_until_ = Now() + kDealerStallMax;
    if (silent_since_ == kNever) silent_since_ = Now();
    return is_taken;
  }

  std::optional<v1::Envelope> Receive(Duration timeout) override {
    const Instant deadline = After(Now(), timeout);
    const bool had_unsent = HasUnsent();
    do {
      while (std::optional<Received> received = line_.Receive()) {
        const std::optional<Message> message = OnFrame(*received);
        if (!message.has_value()) continue;
        if (const auto* wire = std::get_if<Wire>(&*message)) return TakeEnvelope(*wire);
        if (const auto* bad = std::get_if<BadFrame>(&*message)) last_bad_frame_ = bad->reason;
      }
    } while ((!had_unsent || HasUnsent()) && Wait(std::min(deadline, NextDeadline()) - Now()));
    distance_.OnSilence(silent_since_);
    return std::nullopt;
  }

  std::string LastBadFrame() const override { return last_bad_frame_; }
  int event_fd() const override { return news_[0].fd; }
  Instant NextDeadline() const override { return line_.flows().NextDeadline(); }
  Duration round_trip() const override { return distance_.round_trip(); }

  // These marks form a flow of their own. Their sequence is the time at which they leave.
  void SendMark() override {
    if (!has_flows_ || HasUnconfirmed() || line_.self().role == v1::ROLE_UNKNOWN) return;
    v1::Envelope mark = NewEnvelope(line_.self());
    mark.mutable_slice()->set_flow(marks_);
    last_mark_ = static_cast<uint64_t>((Now() - opened_).count());
    mark.mutable_slice()->set_sequence(last_mark_);
    line_.Send(0, std::move(mark));
  }

  // A DEALER does not report the end of its connection, but libzmq closes the descriptor.
  Transit transit() const override {
    const bool is_connecting = !has_received_ && distance_.MayBeConnecting(opened_);
    if (!has_flows_) return {.is_in_use = is_connecting, .settled = kNever};
    const bool is_in_use = Now() < used_until_ && inode_ != 0 && SocketInode(descriptor_) == inode_;
    return {.has_unsent = HasUnsent(),
            .has_unconfirmed = HasUnconfirmed(),
            .is_in_use = is_in_use || is_connecting,
            .is_under_way = is_in_use && (is_receiving_ || HasUnconfirmed()),
            .moved = line_.flows().moved(),
            .settled = settled_};
  }

 private:
  std::optional<Message> OnFrame(const Received& received) {
    has_received_ = true;
    silent_since_ = kNever;
    Message frame = Decode(line_.channel(), received.frame);
    const auto* const wire = std::get_if<Wire>(&frame);
    if (wire == nullptr || !has_flows_) return frame;
    descriptor_ = SourceDescriptor(received);
    inode_ = SocketInode(descriptor_);
    const v1::Envelope& envelope = *wire->envelope;
    if (envelope.has_slice() || envelope.has_credit()) used_until_ = Now() + kDealerStallMax;
    if (envelope.credit().flow() == marks_) {
      const uint64_t mark = std::min(envelope.credit().sequence(), last_mark_);
      settled_ = opened_ + Micros(static_cast<int64_t>(mark));
      if (settled_ > line_.flows().moved()) is_receiving_ = false;  // The rest is lost.
    }
    if (const v1::Slice& slice = envelope.slice(); slice.number() != 0)
      is_receiving_ = slice.offset() + slice.bytes().size() < slice.size();
    return line_.Join(received.from, std::move(frame));
  }

  bool HasUnsent() const { return line_.HasUnsent(0); }
  bool HasUnconfirmed() const { return line_.HasUnconfirmed(0); }
  // For news on a line that had no message left. False after the time is over or a signal came.
  bool Wait(Duration timeout) { return timeout > Duration{0} && AwaitEvents(news_, timeout); }

  FlowLine line_;
  std::vector<pollfd> news_{{line_.event_fd(), POLLIN, 0}};
  const Distance distance_;
  const bool has_flows_ = line_.channel() != Channel::kControl;  // R249
  Instant silent_since_ = kNever;  // the first request after the last received frame
  bool has_received_ = false;
  std::string last_bad_frame_;
  bool is_receiving_ = false;          // A message has arrived in part.
  const uint64_t marks_ = RandomId();  // the id of their flow
  uint64_t last_mark_ = 0;
  const Instant opened_ = Now();
  Instant settled_ = opened_;
  Instant used_until_{};
  int descriptor_ = -1;  // of the connection on which the last message arrived
  ino_t inode_ = 0;      // of that descriptor while the connection lasts
};

class BoundRouter final : public Router {
 public:
  BoundRouter(Line line, uint16_t port) : line_(std::move(line)), port_(port) {}

  std::optional<std::pair<uint64_t, v1::Envelope>> Receive() override {
    while (std::optional<Received> received = line_.Receive()) {
      if (!received->bad.empty()) continue;
      const std::optional<Message> message =
          line_.Join(received->from, Decode(line_.channel(), received->frame));
      if (!message.has_value() || !std::holds_alternative<Wire>(*message)) continue;
      AdjustPace(SourceDescriptor(*received), port_);
      return std::pair(received->from.id, TakeEnvelope(std::get<Wire>(*message)));
    }
    return std::nullopt;
  }

  bool Send(uint64_t connection, v1::Envelope envelope) override {
    return line_.Send(connection, std::move(envelope));
  }
  bool HasUnsent(uint64_t connection) const override { return line_.HasUnsent(connection); }
  int event_fd() const override { return line_.event_fd(); }
  Instant NextDeadline() const override { return line_.flows().NextDeadline(); }

 private:
  FlowLine line_;
  const uint16_t port_;
};

class ConnectedEar final : public Ear {
 public:
  explicit ConnectedEar(Line line) : line_(std::move(line)) {}

  std::optional<Signal> Receive() override {
    while (std::optional<Received> received = line_.Receive()) {
      const Message message = Decode(Channel::kSignal, std::move(received->frame));
      if (const auto* signal = std::get_if<Signal>(&message)) return *signal;
    }
    return std::nullopt;
  }

 private:
  Line line_;
};

}  // namespace

ClientSockets::ClientSockets(std::unique_ptr<Sockets> sockets) : sockets_(std::move(sockets)) {}
ClientSockets::~ClientSockets() = default;

absl::StatusOr<std::unique_ptr<ClientSockets>> ClientSockets::Open(const KeyPair* key,
                                                                   bool insecure_network) {
  absl::StatusOr<std::unique_ptr<Sockets>> sockets = OpenClientContext(key, insecure_network);
  if (!sockets.ok()) return sockets.status();
  return std::unique_ptr<ClientSockets>(new ClientSockets(*std::move(sockets)));
}

absl::StatusOr<std::unique_ptr<Dealer>> ClientSockets::ConnectDealer(Channel channel,
                                                                     const std::string& endpoint) {
  ASSIGN_OR_RETURN(const Address address, ParseEndpoint(endpoint));
  ASSIGN_OR_RETURN(Line line, ConnectLine(*sockets_, channel, endpoint));
  return std::make_unique<ConnectedDealer>(std::move(line), sockets_->DistanceTo(address));
}

absl::StatusOr<std::unique_ptr<Ear>> ClientSockets::ConnectEar(
    const std::string& endpoint, const std::vector<std::string>& prefixes) {
  absl::StatusOr<Line> line = ConnectLine(*sockets_, Channel::kSignal, endpoint, prefixes);
  if (!line.ok()) return line.status();
  return std::make_unique<ConnectedEar>(*std::move(line));
}

absl::StatusOr<std::unique_ptr<Router>> ClientSockets::Serve(Channel channel, OpenPort& port) {
  absl::StatusOr<Sockets::Bound> bound =
      sockets_->Bind(channel, port.address, 0, port.socket.get());
  if (!bound.ok()) return bound.status();
  port.socket.Release();
  return std::make_unique<BoundRouter>(Line(channel, true, std::move(bound->socket)),
                                       port.address.port);
}

absl::Status SendOnce(Channel channel, const std::string& endpoint, const KeyPair* key,
                      const v1::Envelope& envelope, Duration patience) {
  // Any address is allowed, because the caller has been talking to it before.
  const absl::StatusOr<std::unique_ptr<Sockets>> sockets = OpenClientContext(key, true);
  if (!sockets.ok()) return sockets.status();
  absl::StatusOr<Line> line = ConnectLine(**sockets, channel, endpoint, {}, patience);
  if (!line.ok()) return line.status();
  if (FlowLine(*std::move(line)).Send(0, envelope)) return absl::OkStatus();
  return absl::UnavailableError("could not send a message to " + endpoint);
}

}  // namespace fanmill
