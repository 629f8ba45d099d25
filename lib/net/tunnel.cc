#include "lib/net/tunnel.h"

#include <sys/epoll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

namespace fanmill {

Tunnel::Tunnel(Poller& poller, FileDescriptor peer, FileDescriptor own, Observer observer,
               std::function<void()> on_end)
    : peer_(poller, std::move(peer), [this](uint32_t events) { OnEvents(peer_, own_, events); }),
      own_(poller, std::move(own), [this](uint32_t events) { OnEvents(own_, peer_, events); }),
      observer_(std::move(observer)),
      on_end_(std::move(on_end)) {}

void Tunnel::OnEvents(Side& side, Side& other, uint32_t events) {
  // A side that has hung up may still have bytes to read.
  bool is_open =
      (events & EPOLLIN) != 0 ? Copy(side, other) : (events & (EPOLLHUP | EPOLLERR)) == 0;
  if (is_open && (events & EPOLLOUT) != 0) is_open = Write(side, std::exchange(side.unsent, {}));
  if (!is_open) return std::exchange(on_end_, nullptr)();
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
  return observer_(&from == &peer_ ? Origin::kPeer : Origin::kOwn, bytes) && Write(to, bytes);
}

bool Tunnel::Write(Side& to, std::string_view bytes) {
  const ssize_t sent = send(to.fd.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
  if (sent < 0 && errno == EPIPE) return true;  // Its hangup ends the tunnel, after its last bytes.
  if (sent < 0 && errno != EAGAIN) return false;
  to.unsent = bytes.substr(std::max<ssize_t>(sent, 0));
  return true;
}

}  // namespace fanmill
