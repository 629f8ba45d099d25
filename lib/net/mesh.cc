#include "lib/net/mesh.h"

#include <csignal>
#include <utility>
#include <vector>

#include "lib/core/check.h"
#include "lib/os/await_events.h"
#include "lib/os/clock.h"

namespace fanmill {
namespace {

constexpr Channel kMeshChannel = Channel::kLease;  // It has a ROUTER and DEALERs.

KeyPair KeyOfSecret(const std::string& secret) {
  FANMILL_CHECK(secret.size() == 32);
  char public_key[kKeyChars + 1];
  char secret_key[kKeyChars + 1];
  zmq_z85_encode(secret_key, reinterpret_cast<const uint8_t*>(secret.data()), secret.size());
  FANMILL_CHECK(zmq_curve_public(public_key, secret_key) == 0, "libzmq was built without CURVE");
  return {public_key, secret_key};
}

}  // namespace

absl::StatusOr<Mesh> Mesh::Open(const std::string& secret) {
  auto sockets = Sockets::Open({.key = KeyOfSecret(secret)});
  if (!sockets.ok()) return sockets.status();
  Mesh mesh;
  mesh.sockets_ = *std::move(sockets);
  return mesh;
}

absl::Status Mesh::Listen(OpenPort port) {
  // The thread of the ZAP handler inherits this mask, so only the caller receives signals.
  sigset_t all, before;
  sigfillset(&all);
  pthread_sigmask(SIG_BLOCK, &all, &before);
  auto bound = sockets_->Bind(kMeshChannel, port.address, 0, port.socket.get());
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (!bound.ok()) return bound.status();
  port.socket.Release();
  lines_.try_emplace(kListener, kMeshChannel, true, std::move(bound->socket));
  return absl::OkStatus();
}

absl::Status Mesh::Connect(uint32_t peer, const Address& address) {
  auto socket = sockets_->Connect(kMeshChannel, address);
  if (!socket.ok()) return socket.status();
  lines_.try_emplace(peer, kMeshChannel, false, *std::move(socket));
  return absl::OkStatus();
}

void Mesh::Send(uint32_t peer, const std::string& bytes) {
  lines_.at(peer).Send(0, Frame::Own(bytes));
}

void Mesh::Reply(uint64_t connection, const std::string& bytes) {
  lines_.at(kListener).Send(connection, Frame::Own(bytes));
}

std::optional<Mesh::Incoming> Mesh::Receive(Instant deadline, int other_fd) {
  while (true) {
    std::vector<pollfd> events = {{other_fd, POLLIN, 0}};
    for (auto& [peer, line] : lines_) {
      while (const std::optional<Received> received = line.Receive()) {
        if (received->bad.empty())
          return Incoming{received->from.id, std::string(received->frame.bytes)};
      }
      events.push_back({line.event_fd(), POLLIN, 0});
    }
    if (Now() >= deadline) return std::nullopt;
    AwaitEvents(events, deadline - Now());
    if (events[0].revents != 0) return std::nullopt;
  }
}

void Mesh::LingerFor(Duration patience) {
  const auto ms = static_cast<int>(patience / Millis(1));
  for (auto& [peer, line] : lines_) {
    if (peer != kListener) zmq_setsockopt(line.handle(), ZMQ_LINGER, &ms, sizeof ms);
  }
}

}  // namespace fanmill
