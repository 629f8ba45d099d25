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
#include "lib/core/access.h"
#include "lib/net/context_threads.h"
#include "lib/net/dialer.h"
#include "lib/net/distance.h"
#include "lib/net/door.h"
#include "lib/net/file_room.h"
#include "lib/net/own_cluster.h"
#include "lib/os/await_events.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill {
namespace {

// The signature and the major version. libzmq answers them with its whole greeting.
constexpr std::string_view kGreetingStart("\xff\0\0\0\0\0\0\0\1\x7f\3", 11);
constexpr size_t kMechanismAt = 12;
constexpr size_t kMechanismBytes = 20;
constexpr int kTicketRetries = 2;
constexpr Duration kTicketRetryPatience = Millis(250);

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

Knock Greet(const Address& address, const std::string& call, Duration patience) {
  using enum Knock::Answer;
  const Instant deadline = Now() + patience;
  const absl::StatusOr<FileDescriptor> fd = ConnectPlain(address, patience);
  if (!fd.ok()) {
    return {absl::IsNotFound(fd.status()) ? kClosed : kUnreachable,
            std::string(fd.status().message())};
  }
  const std::string first = call + std::string(kGreetingStart);
  send(fd->get(), first.data(), first.size(), MSG_NOSIGNAL);
  std::string bytes;
  while (bytes.size() < kMechanismAt + kMechanismBytes) {
    if (!AwaitReady(fd->get(), POLLIN, deadline)) return {bytes.empty() ? kMute : kForeign, bytes};
    char more[64];
    const ssize_t size = recv(fd->get(), more, sizeof more, 0);
    if (size > 0) bytes.append(more, static_cast<size_t>(size));
    if (bytes == kFullMark)
      return {kFull, "it has too many connections for its limit of open files"};
    if (size <= 0 || !MayBeGreeting(bytes)) return {kForeign, bytes};
  }
  const std::string mechanism = bytes.substr(kMechanismAt, kMechanismBytes);
  return {kZeromq, mechanism.substr(0, mechanism.find('\0'))};
}

enum class Admission { kAdmitted, kRefused, kNoHandshake };

zmq::socket_t ConnectTrial(zmq::context_t& context, const Address& address, const KeyPair* key,
                           bool is_immediate) {
  namespace option = zmq::sockopt;
  zmq::socket_t socket(context, zmq::socket_type::dealer);
  socket.set(option::linger, 0);
  socket.set(option::ipv6, 1);
  socket.set(option::immediate, is_immediate);
  socket.set(option::reconnect_ivl, 1000);  // the other side logs refused connections
  if (key != nullptr) {
    socket.set(option::curve_publickey, key->public_key);
    socket.set(option::curve_secretkey, key->secret_key);
    socket.set(option::curve_serverkey, key->server_key());
  }
  socket.connect(address.Endpoint());
  return socket;
}

// Returns the result of zmq_poll: 1, 0, or -1 after a signal.
int PollForRoom(zmq::socket_t& socket, Duration patience) {
  zmq_pollitem_t item{socket.handle(), 0, ZMQ_POLLOUT, 0};
  return zmq_poll(&item, 1, patience / Millis(1));
}

// With ZMQ_IMMEDIATE, a socket takes messages only after its handshake. Without it, a socket takes
// them until the peer refuses the handshake, because libzmq then stops reconnecting.
Admission AwaitHandshake(const Address& address, const KeyPair* key, Duration patience) {
  constexpr Duration kLookEvery = Millis(20);
  zmq::context_t context;
  StartThreadsOf(context);
  zmq::socket_t shows_admission = ConnectTrial(context, address, key, true);
  std::optional<zmq::socket_t> shows_refusal;
  const Distance distance(address, key);
  for (const Instant began = Now(); Now() < began + distance.Stretch(patience);) {
    distance.OnSilence(began);
    const int room = PollForRoom(shows_admission, kLookEvery);
    if (room != 0) return room > 0 ? Admission::kAdmitted : Admission::kNoHandshake;
    if (key == nullptr || !key->ticket.has_value()) continue;
    if (!shows_refusal.has_value()) shows_refusal = ConnectTrial(context, address, key, false);
    if (PollForRoom(*shows_refusal, Duration{0}) == 0) return Admission::kRefused;
  }
  return Admission::kNoHandshake;
}

Admission TryKey(const Address& address, const KeyPair* key, Duration patience) {
  if (!CheckFreeFiles(kFilesOfContext).ok()) return Admission::kNoHandshake;
  try {
    if (key == nullptr || key->door().empty()) return AwaitHandshake(address, key, patience);
    Dialer dialer(key->door());
    const absl::StatusOr<Address> way = dialer.Reach(Channel::kControl, kPortOfController);
    return way.ok() ? AwaitHandshake(*way, key, patience) : Admission::kNoHandshake;
  } catch (const std::exception&) {
    return Admission::kNoHandshake;
  }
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

Knock KnockAt(const Address& address, Duration patience) { return Greet(address, "", patience); }

Knock KnockThrough(const Address& door, uint16_t port, Duration patience) {
  Knock knock = Greet(door, DoorCall(port), patience);
  if (knock.answer != Knock::Answer::kForeign || !knock.detail.empty()) return knock;
  return {Knock::Answer::kClosed, "the door closed the connection"};
}

Knock KnockWith(const Ticket& ticket, Duration patience) {
  const absl::StatusOr<Address> address = ParseAddress(ticket.address, kControlPort);
  if (!address.ok()) return {Knock::Answer::kUnreachable, std::string(address.status().message())};
  return ticket.has_door ? KnockThrough(*address, kPortOfController, patience)
                         : KnockAt(*address, patience);
}

bool IsDoor(const Address& address, Duration patience) {
  return KnockAt(address, patience).answer == Knock::Answer::kForeign &&
         KnockThrough(address, kPortOfController, patience).answer == Knock::Answer::kZeromq;
}

bool IsAdmitted(const Address& address, const KeyPair* key, Duration patience) {
  return TryKey(address, key, patience) == Admission::kAdmitted;
}

absl::Status TryTicket(const KeyPair& key, Duration patience) {
  const Ticket ticket = key.ticket.value_or(Ticket());
  const absl::StatusOr<Address> address = ParseAddress(ticket.address, kControlPort);
  if (!address.ok()) return address.status();
  if (absl::Status room = CheckFreeFiles(kFilesOfContext); !room.ok()) return room;
  Admission admission = TryKey(*address, &key, patience);
  if (admission == Admission::kAdmitted) return absl::OkStatus();

  patience = Distance(*address, &key).Stretch(patience);
  Knock knock = KnockWith(ticket, patience);
  // A full cluster may have had room only for the knock.
  for (int left = kTicketRetries;
       left > 0 && admission == Admission::kNoHandshake && knock.answer == Knock::Answer::kZeromq;
       --left) {
    admission = TryKey(*address, &key, kTicketRetryPatience);
    if (admission == Admission::kAdmitted) return absl::OkStatus();
    knock = KnockWith(ticket, patience);
  }
  if (knock.answer == Knock::Answer::kFull) {
    return absl::UnavailableError(absl::StrCat(
        "the cluster ", ticket.has_door ? "or its door " : "", "at ", ticket.address, " is full: ",
        knock.detail, ". Try again later, or ask its administrator to raise ulimit -n"));
  }
  if (knock.answer == Knock::Answer::kZeromq) {
    // A server with another key cannot read the handshake, and only closes the connection.
    if (admission == Admission::kRefused && knock.detail == "CURVE")
      return absl::UnauthenticatedError(RevokedText(ticket.bearer));
    return absl::FailedPreconditionError(absl::StrCat(
        "the cluster at ", ticket.address, " does not accept the ticket of ", ticket.bearer.name,
        ": it is another cluster, or has a new key. Ask its administrator for a new ticket"));
  }
  const std::string why = knock.answer == Knock::Answer::kMute      ? "the port is open, but silent"
                          : knock.answer == Knock::Answer::kForeign ? "another program has the port"
                                                                    : knock.detail;
  return absl::UnavailableError(absl::StrCat(
      "no cluster answers at ", ticket.has_door ? "the door " : "", ticket.address, " (", why,
      "). Check the network or the tunnel, or ask the cluster's administrator"));
}

std::string LibzmqVersion() {
  const auto [major, minor, patch] = zmq::version();
  return absl::StrCat(major, ".", minor, ".", patch);
}

}  // namespace fanmill
