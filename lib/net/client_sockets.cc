#include "lib/net/client_sockets.h"

#include <utility>
#include <variant>
#include <zmq.hpp>

#include "lib/core/wire.h"
#include "lib/net/line.h"
#include "lib/net/pace.h"
#include "lib/net/sockets.h"
#include "lib/os/await_events.h"
#include "lib/os/clock.h"

namespace fanmill {
namespace {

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

bool SendEnvelope(Line& line, const v1::Envelope& envelope, uint64_t to = 0) {
  const Wire borrowed{{std::shared_ptr<void>(), &envelope}, {}};
  return line.Send(to, Encode(borrowed)) == Sent::kTaken;
}

// Decode has just made the envelope, so no other code sees that it is moved.
v1::Envelope TakeEnvelope(const Wire& wire) {
  return std::move(const_cast<v1::Envelope&>(*wire.envelope));
}

class ConnectedDealer final : public Dealer {
 public:
  explicit ConnectedDealer(Line line) : line_(std::move(line)) {}

  bool Send(const v1::Envelope& envelope) override { return SendEnvelope(line_, envelope); }

  std::optional<v1::Envelope> Receive(Duration timeout) override {
    const Instant deadline = After(Now(), timeout);
    do {
      while (std::optional<Received> received = line_.Receive()) {
        const Message message = Decode(line_.channel(), std::move(received->frame));
        if (const auto* wire = std::get_if<Wire>(&message)) return TakeEnvelope(*wire);
        if (const auto* bad = std::get_if<BadFrame>(&message)) last_bad_frame_ = bad->reason;
      }
    } while (Wait(deadline - Now()));
    return std::nullopt;
  }

  std::string LastBadFrame() const override { return last_bad_frame_; }
  int event_fd() const override { return news_[0].fd; }

 private:
  // For news on a line that had no message left. False after the time is over or a signal came.
  bool Wait(Duration timeout) { return timeout > Duration{0} && AwaitEvents(news_, timeout); }

  Line line_;
  std::vector<pollfd> news_{{line_.event_fd(), POLLIN, 0}};
  std::string last_bad_frame_;
};

class BoundRouter final : public Router {
 public:
  BoundRouter(Line line, uint16_t port) : line_(std::move(line)), port_(port) {}

  std::optional<std::pair<uint64_t, v1::Envelope>> Receive() override {
    while (std::optional<Received> received = line_.Receive()) {
      if (!received->bad.empty()) continue;
      AdjustPace(SourceDescriptor(*received), port_);
      const Message message = Decode(line_.channel(), std::move(received->frame));
      if (const auto* wire = std::get_if<Wire>(&message))
        return std::pair(received->from.id, TakeEnvelope(*wire));
    }
    return std::nullopt;
  }

  bool Send(uint64_t connection, const v1::Envelope& envelope) override {
    return SendEnvelope(line_, envelope, connection);
  }
  int event_fd() const override { return line_.event_fd(); }

 private:
  Line line_;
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
  absl::StatusOr<Line> line = ConnectLine(*sockets_, channel, endpoint);
  if (!line.ok()) return line.status();
  return std::make_unique<ConnectedDealer>(*std::move(line));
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
  if (SendEnvelope(*line, envelope)) return absl::OkStatus();
  return absl::UnavailableError("could not send a message to " + endpoint);
}

}  // namespace fanmill
