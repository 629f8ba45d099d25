#include "relay/gate/tunnel.h"

#include <sys/epoll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

namespace fanmill::relay {

Tunnel::Tunnel(Poller& poller, FileDescriptor peer, FileDescriptor own, bool needs_key,
               std::function<void(Event)> on_event)
    : peer_(poller, std::move(peer), [this](uint32_t events) { OnEvents(peer_, own_, events); }),
      own_(poller, std::move(own), [this](uint32_t events) { OnEvents(own_, peer_, events); }),
      handshake_(needs_key),
      on_event_(std::move(on_event)) {}

void Tunnel::OnEvents(Side& side, Side& other, uint32_t events) {
  // A side that has hung up may still have bytes to read.
  bool is_open =
      (events & EPOLLIN) != 0 ? Copy(side, other) : (events & (EPOLLHUP | EPOLLERR)) == 0;
  if (is_open && (events & EPOLLOUT) != 0) is_open = Write(side, std::exchange(side.unsent, {}));
  if (!is_open) return std::exchange(on_event_, nullptr)(Event::kEnded);
  const auto await = [](Side& one, const Side& opposite) {
    one.watch.Await((opposite.unsent.empty() ? uint32_t{EPOLLIN} : 0) |
                    (one.unsent.empty() ? 0 : uint32_t{EPOLLOUT}));
  };
  await(side, other);
  await(other, side);
}

bool Tunnel::Copy(Side& from, Side& to) {
  std::array<char, 65536> buffer;
  const ssize_t size = recv(from.fd.get(), buffer.data(), buffer.size(), 0);
  if (size <= 0) return size < 0 && errno == EAGAIN;
  const std::string_view bytes(buffer.data(), size);
  return Observe(from, bytes) && Write(to, bytes);
}

bool Tunnel::Observe(const Side& from, std::string_view bytes) {
  if (handshake_.admitted()) return true;
  if (&from == &peer_) return handshake_.OnPeerBytes(bytes);
  handshake_.OnOwnBytes(bytes);
  if (handshake_.admitted()) on_event_(Event::kAdmitted);
  return true;
}

bool Tunnel::Write(Side& to, std::string_view bytes) {
  const ssize_t sent = send(to.fd.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
  if (sent < 0 && errno != EAGAIN) return false;
  to.unsent = bytes.substr(std::max<ssize_t>(sent, 0));
  return true;
}

}  // namespace fanmill::relay
