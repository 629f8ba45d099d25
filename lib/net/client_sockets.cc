#include "lib/net/client_sockets.h"

#include <utility>
#include <variant>
#include <zmq.hpp>

#include "lib/core/wire.h"
#include "lib/net/line.h"
#include "lib/net/sockets.h"
#include "lib/os/await_events.h"
#include "lib/os/clock.h"

namespace fanmill {
namespace {

struct LoneLine {
  bool Send(const v1::Envelope& envelope) {
    const Message message = Wire{std::make_shared<const v1::Envelope>(envelope), {}};
    return line.Send(0, Encode(message)) == Sent::kTaken;
  }

  std::unique_ptr<Sockets> sockets;  // outlives the line
  Line line;
};

// The end of the context waits up to `linger` for messages that are still queued.
absl::StatusOr<LoneLine> ConnectAlone(Channel channel, const std::string& endpoint,
                                      const KeyPair* key, bool insecure_network,
                                      const std::vector<std::string>& prefixes = {},
                                      Duration linger = Duration{0}) {
  SocketsOptions options;
  options.insecure_network = insecure_network;
  if (key != nullptr) options.key = *key;
  absl::StatusOr<std::unique_ptr<Sockets>> sockets = Sockets::Open(std::move(options));
  if (!sockets.ok()) return sockets.status();
  absl::StatusOr<Address> address = ParseEndpoint(endpoint);
  if (!address.ok()) return address.status();
  absl::StatusOr<zmq::socket_t> socket = (*sockets)->Connect(channel, *address, prefixes);
  if (!socket.ok()) return socket.status();
  socket->set(zmq::sockopt::linger, static_cast<int>(linger.count() / 1000));
  return LoneLine{*std::move(sockets), Line(channel, false, *std::move(socket))};
}

class ConnectedDealer final : public Dealer {
 public:
  explicit ConnectedDealer(LoneLine alone) : alone_(std::move(alone)) {}

  bool Send(const v1::Envelope& envelope) override { return alone_.Send(envelope); }

  std::optional<v1::Envelope> Receive(Duration timeout) override {
    const Instant deadline = After(Now(), timeout);
    do {
      while (std::optional<Received> received = alone_.line.Receive()) {
        const Message message = Decode(alone_.line.channel(), std::move(received->frame));
        if (const auto* wire = std::get_if<Wire>(&message)) return *wire->envelope;
        if (const auto* bad = std::get_if<BadFrame>(&message)) last_bad_frame_ = bad->reason;
      }
    } while (Wait(deadline - Now()));
    return std::nullopt;
  }

  std::string LastBadFrame() const override { return last_bad_frame_; }

 private:
  // For news on a line that had no message left. False after the time is over or a signal came.
  bool Wait(Duration timeout) { return timeout > Duration{0} && AwaitEvents(news_, timeout); }

  LoneLine alone_;
  std::vector<pollfd> news_{{alone_.line.event_fd(), POLLIN, 0}};
  std::string last_bad_frame_;
};

class ConnectedEar final : public Ear {
 public:
  explicit ConnectedEar(LoneLine alone) : alone_(std::move(alone)) {}

  std::optional<Signal> Receive() override {
    while (std::optional<Received> received = alone_.line.Receive()) {
      const Message message = Decode(Channel::kSignal, std::move(received->frame));
      if (const auto* signal = std::get_if<Signal>(&message)) return *signal;
    }
    return std::nullopt;
  }

 private:
  LoneLine alone_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<Dealer>> ConnectDealer(Channel channel, const std::string& endpoint,
                                                      const KeyPair* key, bool insecure_network) {
  absl::StatusOr<LoneLine> alone = ConnectAlone(channel, endpoint, key, insecure_network);
  if (!alone.ok()) return alone.status();
  return std::make_unique<ConnectedDealer>(*std::move(alone));
}

absl::StatusOr<std::unique_ptr<Ear>> ConnectEar(const std::string& endpoint,
                                                const std::vector<std::string>& prefixes,
                                                const KeyPair* key, bool insecure_network) {
  absl::StatusOr<LoneLine> alone =
      ConnectAlone(Channel::kSignal, endpoint, key, insecure_network, prefixes);
  if (!alone.ok()) return alone.status();
  return std::make_unique<ConnectedEar>(*std::move(alone));
}

absl::Status SendOnce(Channel channel, const std::string& endpoint, const KeyPair* key,
                      const v1::Envelope& envelope, Duration patience) {
  // Any address is allowed, because the caller has been talking to it before.
  absl::StatusOr<LoneLine> alone = ConnectAlone(channel, endpoint, key, true, {}, patience);
  if (!alone.ok()) return alone.status();
  if (alone->Send(envelope)) return absl::OkStatus();
  return absl::UnavailableError("could not send a message to " + endpoint);
}

}  // namespace fanmill
