#include "relay/gate/gate.h"

#include <fmt/format.h>
#include <sys/epoll.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "relay/gate/tcp.h"

namespace fanmill::relay {
namespace {

void AcceptLater(Port& port) {
  port.watch->Await(0);  // the listener stays readable
  port.watch->CallAt(Now() + Millis(100));
}

}  // namespace

Gate::Gate(Sockets& sockets, Poller& poller, bool needs_key, size_t connections_max)
    : sockets_(sockets),
      poller_(poller),
      needs_key_(needs_key),
      connections_max_(connections_max),
      strangers_(std::min(kStrangersMax, connections_max / 4)) {}

absl::StatusOr<Entrance> Gate::Open(Channel channel, Address address, uint64_t lane) {
  if (absl::Status allowed = sockets_.Allow(address); !allowed.ok()) return allowed;
  absl::StatusOr<FileDescriptor> listener = ListenTcp(address);
  if (!listener.ok()) return listener.status();
  const std::string name = fmt::format("@fanmill-relay-{:x}", RandomId());
  absl::StatusOr<Sockets::Bound> bound = sockets_.Bind(channel, {"", 0, name}, lane);
  if (!bound.ok()) return bound.status();
  auto port = std::make_unique<Port>(Port{std::move(address), *std::move(listener), nullptr});
  port->watch = std::make_unique<Watch>(poller_, port->listener.get(),
                                        [this, &at = *port, name](uint32_t) { Accept(at, name); });
  return Entrance{Line(channel, true, std::move(bound->socket)), std::move(port)};
}

void Gate::Accept(Port& port, const std::string& socket_name) {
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
    return LogRefusal(host,
                      fmt::format("this relay has {} connections, its maximum; raise ulimit -n "
                                  "or start another relay",
                                  connections_max_));
  }
  FileDescriptor own = ConnectAbstract(socket_name);
  if (own.get() < 0) return LogRefusal(host, ErrorText(errno));
  Add(host, std::move(peer), std::move(own));
}

void Gate::Add(const std::string& host, FileDescriptor peer, FileDescriptor own) {
  const uint64_t id = ++last_id_;
  const auto on_event = [this, id](Tunnel::Event event) { OnEvent(id, event); };
  connections_[id] = {host, std::make_unique<Tunnel>(poller_, std::move(peer), std::move(own),
                                                     needs_key_, on_event)};
  if (const std::optional<uint64_t> surplus = strangers_.Add(host, id)) {
    Close(*surplus, "too many connections have not shown a key yet");
  }
}

void Gate::OnEvent(uint64_t id, Tunnel::Event event) {
  const Connection& connection = connections_.at(id);
  if (event == Tunnel::Event::kAdmitted) return strangers_.Remove(connection.host, id);
  Close(id, connection.tunnel->handshake().WhyRefused());
}

void Gate::Close(uint64_t id, std::string_view refusal) {
  const Connection& connection = connections_.at(id);
  if (!connection.tunnel->handshake().admitted()) LogRefusal(connection.host, refusal);
  strangers_.Remove(connection.host, id);
  connections_.erase(id);
}

void Gate::LogRefusal(const std::string& host, std::string_view why) {
  warnings_.Log("refused peer=" + host, fmt::format("refused a connection: {}", why));
}

}  // namespace fanmill::relay
