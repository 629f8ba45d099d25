#include "relay/gate/gate.h"

#include <fmt/format.h>
#include <sys/epoll.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "lib/net/door.h"
#include "lib/net/file_room.h"
#include "lib/net/tcp.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill::relay {
namespace {

// On a long way, TCP needs more than 3 s to repeat a lost call.
constexpr Duration kCallPatience = Millis(kUnacknowledgedMsMax);
// A silent peer that leaves within this time has only measured its distance. R266
constexpr Duration kKnockTimeMax = Seconds(5);

void AcceptLater(Port& port) {
  port.watch->Await(0);  // the listener stays readable
  port.watch->CallAt(Now() + Millis(100));
}

}  // namespace

Gate::Gate(Poller& poller, bool needs_key, size_t connections_max)
    : poller_(poller),
      needs_key_(needs_key),
      connections_max_(connections_max),
      strangers_(std::min(kStrangersMax, connections_max / 4)) {}

absl::StatusOr<Entrance> Gate::Open(Sockets& sockets, Channel channel, Address address,
                                    uint64_t lane) {
  if (absl::Status allowed = sockets.Allow(address); !allowed.ok()) return allowed;
  const std::string name = fmt::format("@fanmill-relay-{:x}", RandomId());
  auto port = Listen(std::move(address), "--listen", [this, name](uint64_t id) {
    FileDescriptor own = ConnectAbstract(name);
    if (own.get() < 0) return Close(id, ErrorText(errno));
    Pass(id, std::move(own));
  });
  if (!port.ok()) return port.status();
  absl::StatusOr<Sockets::Bound> bound = sockets.Bind(channel, {"", 0, name}, lane);
  if (!bound.ok()) return bound.status();
  return Entrance{Line(channel, true, std::move(bound->socket)), *std::move(port)};
}

absl::StatusOr<std::unique_ptr<Port>> Gate::OpenDoor(Address address, const std::string& state) {
  return Listen(std::move(address), "--door", [this, state](uint64_t id) {
    const auto on_events = [this, id, state](uint32_t events) {
      if (events == 0) return Close(id, "it did not name a port in time");
      ReadCall(id, state);
    };
    Connection& connection = connections_.at(id);
    connection.awaits_call = std::make_unique<Watch>(poller_, connection.peer.get(), on_events);
    connection.awaits_call->CallAt(Now() + kCallPatience);
  });
}

absl::StatusOr<std::unique_ptr<Port>> Gate::Listen(Address address, const char* option,
                                                   const OnConnection& on_connection) {
  absl::StatusOr<FileDescriptor> listener = ListenTcp(address, option);
  if (!listener.ok()) return listener.status();
  auto port = std::make_unique<Port>(Port{std::move(address), *std::move(listener), nullptr});
  port->watch = std::make_unique<Watch>(
      poller_, port->listener.get(),
      [this, &at = *port, on_connection](uint32_t) { Accept(at, on_connection); });
  return port;
}

void Gate::Accept(Port& port, const OnConnection& on_connection) {
  if (Now() >= port.paused_from) return AcceptLater(port);
  port.watch->Await(EPOLLIN);
  std::string host;
  FileDescriptor peer = AcceptTcp(port.listener.get(), host);
  if (peer.get() < 0) {
    if (errno == EAGAIN || errno == ECONNABORTED) return;
    warnings_.Log("accept_failed", ErrorText(errno));
    return AcceptLater(port);
  }
  if (connections_.size() >= connections_max_) {
    SendFullMark(peer.get());  // R280
    return LogRefusal(host,
                      fmt::format("this relay has {} connections, its maximum; raise ulimit -n "
                                  "or start another relay",
                                  connections_max_));
  }
  const uint64_t id = ++last_id_;
  connections_.emplace(id, Connection{host, Handshake(needs_key_), std::move(peer)});
  const std::optional<uint64_t> surplus = strangers_.Add(host, id);
  if (surplus.has_value()) Close(*surplus, "too many connections have not shown a key yet");
  if (surplus != id) on_connection(id);
}

void Gate::ReadCall(uint64_t id, const std::string& state) {
  Connection& connection = connections_.at(id);
  char bytes[kDoorCallBytes];
  const ssize_t size = recv(connection.peer.get(), bytes, sizeof bytes - connection.call.size(), 0);
  if (size < 0 && errno == EAGAIN) return;
  if (size <= 0) return Close(id, "");  // A health check only connects.
  connection.call.append(bytes, size);
  if (connection.call.size() < kDoorCallBytes) return;

  const std::optional<uint16_t> port = ParseDoorCall(connection.call);
  if (!port.has_value())
    return Close(id, "it is not a Fanmill process with a ticket for this door");
  FileDescriptor own = ConnectAbstract(TwinOfPort(state, *port));
  // Any user can take the name of an abstract socket.
  if (PeerOfSocket(own.get()).uid != geteuid())
    return Close(id, "it named a foreign port, or one of a server that is down");
  connection.awaits_call.reset();
  Pass(id, std::move(own));
}

void Gate::Pass(uint64_t id, FileDescriptor own) {
  Connection& connection = connections_.at(id);
  const Handshake& handshake = connection.handshake;
  const auto observe = [this, id, &handshake](Tunnel::Origin origin, std::string_view bytes) {
    return handshake.admitted() || Observe(id, origin, bytes);
  };
  const auto on_end = [this, id, &handshake, knocks_until = Now() + kKnockTimeMax] {
    Close(id, handshake.is_silent() && Now() < knocks_until ? "" : handshake.WhyRefused());
  };
  connection.tunnel = std::make_unique<Tunnel>(poller_, std::move(connection.peer), std::move(own),
                                               observe, on_end);
}

bool Gate::Observe(uint64_t id, Tunnel::Origin origin, std::string_view bytes) {
  Connection& connection = connections_.at(id);
  if (origin == Tunnel::Origin::kPeer) return connection.handshake.OnPeerBytes(bytes);
  connection.handshake.OnOwnBytes(bytes);
  if (connection.handshake.admitted()) strangers_.Remove(connection.host, id);
  return true;
}

void Gate::Close(uint64_t id, std::string_view refusal) {
  const Connection& connection = connections_.at(id);
  if (!connection.handshake.admitted() && !refusal.empty()) LogRefusal(connection.host, refusal);
  strangers_.Remove(connection.host, id);
  connections_.erase(id);
}

void Gate::LogRefusal(const std::string& host, std::string_view why) {
  warnings_.Log("refused peer=" + host, fmt::format("refused a connection: {}", why));
}

}  // namespace fanmill::relay
