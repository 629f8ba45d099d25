#include "lib/net/knock.h"

#include <netdb.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <cerrno>
#include <cstring>
#include <memory>
#include <string_view>
#include <vector>
#include <zmq.hpp>

#include "absl/strings/str_cat.h"
#include "lib/net/context_threads.h"
#include "lib/os/await_events.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill {
namespace {

// The signature and the major version. libzmq answers them with its whole greeting.
constexpr std::string_view kGreetingStart("\xff\0\0\0\0\0\0\0\1\x7f\3", 11);
constexpr size_t kMechanismAt = 12;
constexpr size_t kMechanismBytes = 20;

bool AwaitReady(int fd, int16_t events, Instant deadline) {
  std::vector<pollfd> wanted{{fd, events, 0}};
  do {
    if (AwaitEvents(wanted, deadline - Now())) return true;
  } while (Now() < deadline);
  return false;
}

absl::StatusOr<FileDescriptor> ConnectTo(const sockaddr* to, socklen_t size, Duration patience) {
  FileDescriptor fd(socket(to->sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  int error = fd.get() >= 0 && connect(fd.get(), to, size) == 0 ? 0 : errno;
  if (error == EINPROGRESS) {
    error = ETIMEDOUT;
    socklen_t error_size = sizeof error;
    if (AwaitReady(fd.get(), POLLOUT, Now() + patience)) {
      getsockopt(fd.get(), SOL_SOCKET, SO_ERROR, &error, &error_size);
    }
  }
  // A local socket with a full backlog has a listener too (unix(7)).
  if (error == 0 || (error == EAGAIN && to->sa_family == AF_UNIX)) return fd;
  const bool is_closed = error == ECONNREFUSED || error == ENOENT;
  return absl::Status(is_closed ? absl::StatusCode::kNotFound : absl::StatusCode::kUnavailable,
                      ErrorText(error));
}

// Returns false if the bytes cannot be the beginning of a greeting.
bool MayBeGreeting(std::string_view bytes) {
  return (bytes.empty() || bytes[0] == '\xff') && (bytes.size() < 10 || bytes[9] == '\x7f') &&
         (bytes.size() < 11 || bytes[10] >= 3);
}

}  // namespace

absl::StatusOr<FileDescriptor> ConnectPlain(const Address& address, Duration patience) {
  if (!address.tcp()) {
    sockaddr_un local = {};
    local.sun_family = AF_UNIX;
    address.path.copy(local.sun_path, sizeof local.sun_path - 1);
    return ConnectTo(reinterpret_cast<const sockaddr*>(&local), sizeof local, patience);
  }
  addrinfo hints = {};
  hints.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const std::string port = std::to_string(address.port);
  if (const int error = getaddrinfo(address.host.c_str(), port.c_str(), &hints, &found)) {
    return absl::UnavailableError(gai_strerror(error));
  }
  const std::unique_ptr<addrinfo, decltype(&freeaddrinfo)> owner(found, freeaddrinfo);
  return ConnectTo(found->ai_addr, found->ai_addrlen, patience);
}

Knock KnockAt(const Address& address, Duration patience) {
  using enum Knock::Answer;
  const Instant deadline = Now() + patience;
  const absl::StatusOr<FileDescriptor> fd = ConnectPlain(address, patience);
  if (!fd.ok()) {
    return {absl::IsNotFound(fd.status()) ? kClosed : kUnreachable,
            std::string(fd.status().message())};
  }
  send(fd->get(), kGreetingStart.data(), kGreetingStart.size(), MSG_NOSIGNAL);
  std::string bytes;
  while (bytes.size() < kMechanismAt + kMechanismBytes) {
    if (!AwaitReady(fd->get(), POLLIN, deadline)) return {bytes.empty() ? kMute : kForeign, bytes};
    char more[64];
    const ssize_t size = recv(fd->get(), more, sizeof more, 0);
    if (size > 0) bytes.append(more, static_cast<size_t>(size));
    if (size <= 0 || !MayBeGreeting(bytes)) return {kForeign, bytes};
  }
  const std::string mechanism = bytes.substr(kMechanismAt, kMechanismBytes);
  return {kZeromq, mechanism.substr(0, mechanism.find('\0'))};
}

// With ZMQ_IMMEDIATE, a socket takes messages only after the handshake of its connection.
bool IsAdmitted(const Address& address, const KeyPair* key, Duration patience) {
  namespace option = zmq::sockopt;
  try {
    zmq::context_t context;
    StartThreadsOf(context);
    zmq::socket_t socket(context, zmq::socket_type::dealer);
    socket.set(option::linger, 0);
    socket.set(option::ipv6, 1);
    socket.set(option::immediate, 1);
    socket.set(option::reconnect_ivl, 1000);  // the other side logs refused connections
    if (key != nullptr) {
      socket.set(option::curve_publickey, key->public_key);
      socket.set(option::curve_secretkey, key->secret_key);
      socket.set(option::curve_serverkey, key->public_key);
    }
    socket.connect(address.Endpoint());
    zmq_pollitem_t item{socket.handle(), 0, ZMQ_POLLOUT, 0};
    return zmq_poll(&item, 1, patience / Millis(1)) > 0;
  } catch (const zmq::error_t&) {
    return false;
  }
}

std::string LibzmqVersion() {
  const auto [major, minor, patch] = zmq::version();
  return absl::StrCat(major, ".", minor, ".", patch);
}

}  // namespace fanmill
