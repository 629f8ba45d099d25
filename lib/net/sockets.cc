#include "lib/net/sockets.h"

#include <spdlog/spdlog.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <system_error>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "lib/core/check.h"
#include "lib/core/wire.h"
#include "lib/net/context_threads.h"
#include "lib/net/dialer.h"
#include "lib/net/door.h"
#include "lib/net/file_room.h"
#include "lib/net/listener.h"
#include "lib/net/trace.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill {
namespace {

// ZMQ_ZAP_ENFORCE_DOMAIN: there since libzmq 4.3, but named only in the header of its drafts.
constexpr int kZapEnforceDomain = 93;
constexpr int64_t kFrameSlackBytes = 64 << 10;
// Results that are too large fail their tasks, so they must arrive. R117
constexpr int64_t kResultsReceivedBytesMax = 64 << 20;
// A connection sends the frames of its own flow, and the credits for the opposite one. libzmq frees
// the room of sent messages only after half of the queue, and the relay drops a request without
// room.
constexpr int kQueuedFactsRequestsMax = 2 * kQueuedResultsMax;
// Values of ZMQ_AFFINITY, which has a bit for each I/O thread. libzmq encrypts in these threads.
constexpr uint64_t kFirstIoThread = 1;
constexpr uint64_t kSecondIoThread = 2;
constexpr Duration kDoorkeeperPatience = Seconds(5);
constexpr char kRaiseOpenFiles[] = "; raise the limit of open files (ulimit -n)";

// Every option that any socket has. ZMQ_HEARTBEAT_* is not among them: it cuts healthy connections
// under load and can abort the process; liveness is the nodes' own business.
void SetOptions(zmq::socket_t& socket, Channel channel, bool bound,
                int results_max = kQueuedResultsMax) {
  namespace option = zmq::sockopt;
  // What matters was acknowledged by the application before anybody exits.
  socket.set(option::linger, 0);
  // Windows and room bound what waits; these are tripwires, but for the parts of large outputs.
  const bool large = channel == Channel::kResults || channel == Channel::kFacts;
  const int most = large ? results_max : kQueueMessagesMax;
  socket.set(option::sndhwm, most);
  // The ventilator's window bounds a lane, and a PULL that is full loses what comes.
  socket.set(option::rcvhwm, channel == Channel::kLane && !bound ? 0 : most);
  socket.set(option::tcp_maxrt, kUnacknowledgedMsMax);
  socket.set(option::tcp_keepalive, 1);
  socket.set(option::tcp_keepalive_idle, kKeepAliveIdleSeconds);
  socket.set(option::tcp_keepalive_intvl, kKeepAliveEverySeconds);
  // A silent stranger holds a descriptor for this long. A full link drops packets of a handshake
  // too.
  socket.set(option::handshake_ivl, kUnacknowledgedMsMax);
  socket.set(option::connect_timeout, 3'000);
  // Quickly back after a restart, without a storm against what stays away.
  socket.set(option::reconnect_ivl, 100);
  socket.set(option::reconnect_ivl_max, kReconnectMsMax);
  socket.set(option::ipv6, 1);
  if (!bound) return;
  // Only here: on a connecting socket one large message would end the connection for ever. The
  // slack lets a frame a little too large be counted instead of costing its neighbours.
  socket.set(option::maxmsgsize,
             channel == Channel::kResults
                 ? kResultsReceivedBytesMax
                 : static_cast<int64_t>(FrameBytesMax(channel)) + kFrameSlackBytes);
  // Many workers may come at once.
  socket.set(option::backlog, 512);
  // Who is gone is told on the send, instead of the message being dropped without a word.
  if (SocketType(channel, true) == zmq::socket_type::router) {
    socket.set(option::router_mandatory, 1);
  }
}

void SetDomain(zmq::socket_t& socket, const std::string& domain) {
  socket.set(zmq::sockopt::zap_domain, domain);
  // Without this a missing doorkeeper would let anybody in.
  const int enforce = 1;
  FANMILL_CHECK(zmq_setsockopt(socket.handle(), kZapEnforceDomain, &enforce, sizeof enforce) == 0);
}

void SetPassword(zmq::socket_t& socket, bool bound, uint64_t lane) {
  const std::string password = absl::StrCat(absl::Hex(lane));
  if (bound) {
    socket.set(zmq::sockopt::plain_server, 1);
    SetDomain(socket, kLaneDomainPrefix + password);
  } else {
    socket.set(zmq::sockopt::plain_username, "worker");
    socket.set(zmq::sockopt::plain_password, password);
  }
}

uint16_t BoundPort(const zmq::socket_t& socket) {
  const std::string endpoint = socket.get(zmq::sockopt::last_endpoint);
  uint32_t port = 0;
  FANMILL_CHECK(absl::SimpleAtoi(endpoint.substr(endpoint.rfind(':') + 1), &port));
  return static_cast<uint16_t>(port);
}

}  // namespace

absl::Status CouldNotListen(const Address& address, int error, const std::string& option) {
  std::string what_to_do;
  switch (error) {
    case EADDRINUSE:
      what_to_do = "; another Fanmill may be running there: choose another address with " + option;
      break;
    case EADDRNOTAVAIL:
    case ENODEV:
      what_to_do = "; choose an address of this machine with " + option;
      break;
    case EACCES:
      what_to_do = "; choose a port above 1023, or a writable directory, with " + option;
      break;
    case EMFILE:
      what_to_do = kRaiseOpenFiles;
      break;
  }
  return absl::UnavailableError(
      absl::StrCat("could not listen on ", address.Endpoint(), ": ", ErrorText(error), what_to_do));
}

zmq::socket_type SocketType(Channel channel, bool bound) {
  using enum zmq::socket_type;
  switch (channel) {
    case Channel::kSignal:
      return bound ? pub : sub;
    case Channel::kResults:
    case Channel::kAcks:
      return bound ? pull : push;
    case Channel::kLane:
      return bound ? push : pull;
    default:
      return bound ? router : dealer;
  }
}

std::string_view SocketTypeName(zmq::socket_type type) {
  using enum zmq::socket_type;
  switch (type) {
    case pub:
      return "PUB";
    case sub:
      return "SUB";
    case xpub:
      return "XPUB";
    case xsub:
      return "XSUB";
    case push:
      return "PUSH";
    case pull:
      return "PULL";
    case router:
      return "ROUTER";
    case dealer:
      return "DEALER";
    default:
      return "?";
  }
}

Sockets::Sockets(SocketsOptions options) : options_(std::move(options)) {
  context_.set(zmq::ctxopt::max_sockets, kSocketsMax);
  if (!options_.key.has_value()) return;
  if (!options_.key->door().empty()) dialer_ = std::make_unique<Dialer>(options_.key->door());
  if (!options_.people_folder.empty())
    tickets_ = std::make_unique<KnownTickets>(options_.people_folder);
}

Sockets::~Sockets() {
  context_.shutdown();
  zap_.reset();
  context_.close();
}

absl::StatusOr<std::unique_ptr<Sockets>> Sockets::Open(SocketsOptions options) {
  if (absl::Status room = CheckFreeFiles(kFilesOfContext); !room.ok()) return room;
  try {
    std::unique_ptr<Sockets> sockets(new Sockets(std::move(options)));
    StartThreadsOf(sockets->context_, sockets->options_.serves_facts ? 2 : 1);
    return sockets;
  } catch (const std::system_error&) {
    return absl::UnavailableError(
        "cannot create another thread; raise the limit of processes (ulimit -u) or of memory "
        "(ulimit -v), or run fewer tasks at once");
  } catch (const zmq::error_t& error) {
    return absl::UnavailableError(
        absl::StrCat("could not set up the network: ", ErrorText(error.num()),
                     error.num() == EMFILE ? kRaiseOpenFiles : ""));
  }
}

absl::Status Sockets::PostDoorkeeper() {
  if (zap_ != nullptr) return absl::OkStatus();
  zap_ = std::make_unique<ZapHandler>(context_, options_.key, tickets_.get());
  return options_.key.has_value() ? CheckDoorkeeper() : absl::OkStatus();
}

// Knocks with a random key at a door of our own.
absl::Status Sockets::CheckDoorkeeper() {
  zmq::socket_t door(context_, zmq::socket_type::pull);
  zmq::socket_t stranger(context_, zmq::socket_type::push);
  SetOptions(door, Channel::kResults, true);
  SetOptions(stranger, Channel::kResults, false);
  SetCurve(door, true, *options_.key);
  SetCurve(stranger, false, RandomKeyPair());
  const std::string endpoint = absl::StrCat("ipc://@fanmill-", absl::Hex(RandomId()));
  door.bind(endpoint);
  stranger.connect(endpoint);
  const Instant deadline = Now() + kDoorkeeperPatience;
  while (zap_->refused() == 0 && Now() < deadline) WaitFor(Millis(1));
  if (zap_->refused() > 0) {
    zap_->LogStrangers();
    return absl::OkStatus();
  }
  return absl::InternalError(
      "not starting, because the self-test of the key check failed: libzmq accepted a connection "
      "with an unknown key");
}

zmq::socket_t Sockets::NewSocket(Channel channel, bool bound, uint64_t lane) {
  using enum zmq::socket_type;
  const bool forwards = options_.relays && channel == Channel::kSignal;
  zmq::socket_t socket(context_, forwards ? (bound ? xpub : xsub) : SocketType(channel, bound));
  SetOptions(socket, channel, bound, options_.relays ? kRelayedResultsMax : kQueuedResultsMax);
  // At each new connection, an XSUB sends all subscriptions at once and drops those without room.
  if (forwards && !bound) socket.set(zmq::sockopt::sndhwm, 0);
  const bool carries_flow = channel == Channel::kResults && !bound && !options_.relays && lane == 0;
  if (carries_flow) socket.set(zmq::sockopt::sndhwm, kQueueMessagesMax);  // R247
  const bool facts = channel == Channel::kFacts;
  if (facts) socket.set(zmq::sockopt::sndhwm, bound ? kQueuedResultsMax : kQueuedFactsRequestsMax);
  if (options_.serves_facts) {
    socket.set(zmq::sockopt::affinity, facts ? kSecondIoThread : kFirstIoThread);
  }
  if (options_.relays && bound) {
    // Every user of the machine can find an abstract socket, but only the gate may connect.
    const pid_t own = getpid();
    FANMILL_CHECK(zmq_setsockopt(socket.handle(), ZMQ_IPC_FILTER_PID, &own, sizeof own) == 0);
  }
  Secure(socket, channel, bound, lane);
  return socket;
}

void Sockets::SetCurve(zmq::socket_t& socket, bool bound, const KeyPair& own) const {
  socket.set(zmq::sockopt::curve_publickey, own.public_key);
  socket.set(zmq::sockopt::curve_secretkey, own.secret_key);
  if (bound) {
    socket.set(zmq::sockopt::curve_server, 1);
    SetDomain(socket, kZapDomain);
  } else {
    socket.set(zmq::sockopt::curve_serverkey, options_.key->server_key());
  }
}

void Sockets::Secure(zmq::socket_t& socket, Channel channel, bool bound, uint64_t lane) const {
  if (options_.key.has_value()) {
    SetCurve(socket, bound, *options_.key);
    if (bound && channel == Channel::kLane) SetDomain(socket, kWorkersDomain);
    return;
  }
  if (channel == Channel::kLane) return SetPassword(socket, bound, lane);
  if (bound) SetDomain(socket, kZapDomain);  // see ZapHandler
}

absl::Status Sockets::Allow(const Address& address) const {
  if (options_.key.has_value() || options_.insecure_network || IsLocal(address)) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(
      absl::StrCat("refusing to use ", address.Endpoint(),
                   " without a key: any program that can connect to it could run code on the whole "
                   "cluster. Pass the cluster's key with --key FILE. If you have started the "
                   "cluster with --no-key, each process needs --insecure-network"));
}

absl::StatusOr<Sockets::Bound> Sockets::Bind(Channel channel, const Address& address, uint64_t lane,
                                             int listening) {
  if (absl::Status allowed = Allow(address); !allowed.ok()) return allowed;
  // Binding would take the path away from whoever listens there, without a word.
  if (!address.path.empty() && SomebodyListens(address)) {
    return CouldNotListen(address, EADDRINUSE);
  }
  try {
    if (absl::Status posted = PostDoorkeeper(); !posted.ok()) return posted;
    Bound bound{NewSocket(channel, true, lane), address};
    bound.socket.set(zmq::sockopt::use_fd, listening);
    bound.socket.bind(address.Endpoint());
    if (address.tcp() && address.port == 0) bound.address.port = BoundPort(bound.socket);
    if (address.tcp() && !options_.state.empty()) BindTwin(channel, bound);
    return bound;
  } catch (const zmq::error_t& error) {
    return CouldNotListen(address, error.num());
  }
}

// Throws as bind does. A cluster without tickets needs no twin, and gets only a warning.
void Sockets::BindTwin(Channel channel, Bound& bound) const {
  if (channel == Channel::kLane && !LanesHaveTwins()) return;
  const uint16_t port = channel == Channel::kControl ? kPortOfController : bound.address.port;
  const std::string twin = "ipc://" + TwinOfPort(options_.state, port);
  if (zmq_bind(bound.socket.handle(), twin.c_str()) == 0) return;
  const zmq::error_t error;
  spdlog::warn("event=no_twin channel={} text={}", ChannelName(channel),
               Quoted(absl::StrCat("could not listen on ", twin, ": ", ErrorText(error.num()),
                                   "; a door cannot reach this port")));
  if (LanesHaveTwins()) throw zmq::error_t(error);
}

absl::StatusOr<zmq::socket_t> Sockets::Connect(Channel channel, const Address& address,
                                               const std::vector<std::string>& prefixes,
                                               uint64_t lane) {
  if (absl::Status allowed = Allow(address); !allowed.ok()) return allowed;
  const absl::StatusOr<Address> way =
      dialer_ == nullptr ? address : dialer_->Reach(channel, address.port);
  if (!way.ok()) return way.status();
  try {
    zmq::socket_t socket = NewSocket(channel, false, lane);
    for (const std::string& prefix : prefixes) socket.set(zmq::sockopt::subscribe, prefix);
    while (zmq_connect(socket.handle(), way->Endpoint().c_str()) != 0) {
      if (zmq_errno() != EINTR) throw zmq::error_t();
    }
    return socket;
  } catch (const zmq::error_t& error) {
    return absl::UnavailableError(absl::StrCat("could not connect to ", address.Endpoint(), ": ",
                                               ErrorText(error.num()),
                                               error.num() == EMFILE ? kRaiseOpenFiles : ""));
  }
}

}  // namespace fanmill
