#include "lib/net/zap.h"

#include <spdlog/spdlog.h>

#include <bit>
#include <future>
#include <utility>

#include "lib/core/check.h"
#include "lib/net/ticket.h"
#include "lib/net/trace.h"

namespace fanmill {
namespace {

// The frames of RFC 27's request. Behind the mechanism come what it calls credentials: of CURVE a
// public key, of PLAIN a name and a password, of NULL nothing.
enum : size_t { kVersion, kRequest, kDomain, kAddress, kIdentity, kMechanism, kCredentials };
constexpr size_t kCurveFrames = kCredentials + 1;
constexpr size_t kPlainFrames = kCredentials + 2;

std::vector<std::string> ReceiveFrames(zmq::socket_t& socket) {
  std::vector<std::string> frames;
  zmq::message_t frame;
  do {
    if (!socket.recv(frame)) return {};
    frames.push_back(frame.to_string());
  } while (frame.more());
  return frames;
}

void SendFrames(zmq::socket_t& socket, const std::vector<std::string>& frames) {
  for (size_t i = 0; i < frames.size(); ++i) {
    const bool last = i + 1 == frames.size();
    socket.send(zmq::buffer(frames[i]), last ? zmq::send_flags::none : zmq::send_flags::sndmore);
  }
}

// As people write it: a socket for both families shows IPv4 addresses as ::ffff:10.0.0.1.
std::string PeerText(const std::string& address) {
  constexpr std::string_view kMapped = "::ffff:";
  return address.starts_with(kMapped) ? address.substr(kMapped.size()) : address;
}

}  // namespace

ZapHandler::ZapHandler(zmq::context_t& context, const std::optional<KeyPair>& cluster,
                       KnownTickets* tickets)
    : cluster_key_(cluster.has_value() ? cluster->public_key : ""), tickets_(tickets) {
  std::promise<void> ready;
  thread_ = std::thread([this, &context, &ready] {
    zmq::socket_t socket(context, zmq::socket_type::rep);
    socket.set(zmq::sockopt::linger, 0);
    socket.bind("inproc://zeromq.zap.01");
    ready.set_value();
    Serve(std::move(socket));
  });
  ready.get_future().wait();
}

ZapHandler::~ZapHandler() { thread_.join(); }

std::string ZapHandler::Identify(const std::vector<std::string>& frames) const {
  if (frames.size() < kCredentials || frames[kVersion] != "1.0") return "";
  if (frames[kMechanism] == "CURVE" && frames.size() == kCurveFrames)
    return IdentifyKey(KeyOfBytes(frames[kCredentials]), frames[kDomain]);
  const bool is_open =
      frames[kMechanism] == "NULL" && frames[kDomain] == kZapDomain && cluster_key_.empty();
  const bool has_password = frames[kMechanism] == "PLAIN" && frames.size() == kPlainFrames &&
                            frames[kDomain] == kLaneDomainPrefix + frames[kCredentials + 1];
  return is_open || has_password ? std::string(kClusterUser) : "";
}

std::string ZapHandler::IdentifyKey(const std::string& key, const std::string& domain) const {
  if (domain != kZapDomain && domain != kWorkersDomain) return "";
  if (key == cluster_key_) return std::string(kClusterUser);
  if (tickets_ == nullptr) return "";
  const KnownTickets::Entry ticket =
      tickets_->Find(key, Duration{0});  // A new ticket works at once.
  return ticket.is_valid && (domain == kZapDomain || ticket.bearer->role == KeyRole::kWorker) ? key
                                                                                              : "";
}

void ZapHandler::NoteStranger(const std::vector<std::string>& frames) {
  if (!logs_ || frames.size() != kCurveFrames || frames[kMechanism] != "CURVE") return;
  if (!std::has_single_bit(++strangers_)) return;
  const auto bearer =
      tickets_ == nullptr ? nullptr : tickets_->Find(KeyOfBytes(frames[kCredentials])).bearer;
  if (bearer != nullptr)
    return spdlog::warn("event=refused ticket={} count={}", bearer->name, strangers_);
  spdlog::warn(
      "event=refused peer={} count={} text={}", Quoted(PeerText(frames[kAddress])), strangers_,
      Quoted("rejected a process that knows this cluster's public key but has a key of its "
             "own; all processes of a cluster need the same --key file, or a valid ticket"));
}

void ZapHandler::Serve(zmq::socket_t socket) {
  while (true) {
    try {
      const std::vector<std::string> frames = ReceiveFrames(socket);
      const std::string user = Identify(frames);
      const bool admit = !user.empty();
      if (!admit) {
        NoteStranger(frames);
        ++refused_;
      }
      const std::string request = frames.size() > kRequest ? frames[kRequest] : "";
      SendFrames(socket, {"1.0", request, admit ? "200" : "400", admit ? "OK" : "not this cluster",
                          user, ""});
    } catch (const zmq::error_t& error) {
      if (error.num() == ETERM) return;
    }
  }
}

}  // namespace fanmill
