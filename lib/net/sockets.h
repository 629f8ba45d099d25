// Sockets: makes every ZeroMQ socket there is, with the one table of options, the cluster's key and
// the rule that without a key nobody listens or connects beyond this machine.
#ifndef FANMILL_LIB_NET_SOCKETS_H_
#define FANMILL_LIB_NET_SOCKETS_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>
#include <zmq.hpp>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/core/peer.h"
#include "lib/net/address.h"
#include "lib/net/distance.h"
#include "lib/net/keys.h"
#include "lib/net/zap.h"

namespace fanmill {

class Dialer;

zmq::socket_type SocketType(Channel channel, bool bound);
std::string_view SocketTypeName(zmq::socket_type type);  // "PUSH"
// Returns the error for an errno of bind(2), with what to do about it. `option` sets the address.
absl::Status CouldNotListen(const Address& address, int error,
                            const std::string& option = "--listen");

// As many sockets as one process may have, lanes included.
inline constexpr int kSocketsMax = 8192;
// Messages that wait in a socket, for each of its peers, before it takes no more.
inline constexpr int kQueueMessagesMax = 1000;
// Limits queued results and replies to readers, which are large. A reader that asks but does not
// read holds as many in the sink.
inline constexpr int kQueuedResultsMax = 128;
// The same limit in a relay, which has no disk to catch up with.
inline constexpr int kRelayedResultsMax = 8;
// A dead link closes 10 s after data was sent. Without data, probes start after 5 s, and this limit
// closes the link after about 11 s (tcp(7): TCP_USER_TIMEOUT overrides the count of probes).
inline constexpr int kUnacknowledgedMsMax = 10'000;
inline constexpr int kKeepAliveIdleSeconds = 5;
inline constexpr int kKeepAliveEverySeconds = 1;
// After this long a peer that went away has ended its attempts to come back to an address.
inline constexpr int kReconnectMsMax = 10'000;

struct SocketsOptions {
  std::optional<KeyPair> key = std::nullopt;
  bool insecure_network = false;  // without a key: not this machine alone
  bool relays = false;            // signals use XPUB and XSUB, and kRelayedResultsMax applies
  bool serves_facts = false;  // The sockets for facts carry files, and get their own I/O thread.
  // Only a server with a key has these two folders.
  std::string people_folder = {};  // It admits the tickets of this folder. R227
  std::string state = {};          // A door of this state directory reaches its ports. R228
};

// Owns the context, and belongs to one thread until everything that listens does. Sockets are made
// and closed on the thread that uses them, and all are closed before this is destroyed.
class Sockets {
 public:
  static absl::StatusOr<std::unique_ptr<Sockets>> Open(SocketsOptions options);
  ~Sockets();

  struct Bound {
    zmq::socket_t socket;
    Address address;  // with the port that it really has
  };
  // Not before a doorkeeper stands; with a key, one that was seen to refuse a stranger. `lane`: of
  // a lane, its token. Without a key that is the password, since a PUSH shares its messages out
  // among all who come in: a stranger must get none.
  // `listening`, unless it is -1, is a socket that listens at the address. The result then owns it.
  absl::StatusOr<Bound> Bind(Channel channel, const Address& address, uint64_t lane = 0,
                             int listening = -1);
  absl::StatusOr<zmq::socket_t> Connect(Channel channel, const Address& address,
                                        const std::vector<std::string>& prefixes = {},
                                        uint64_t lane = 0);
  Distance DistanceTo(const Address& server) const {
    return {server, options_.key.has_value() ? &*options_.key : nullptr};
  }
  // Whether the address may be listened on or connected to: else a sentence that says what to do.
  absl::Status Allow(const Address& address) const;
  // Strangers that the doorkeeper sent away, the one of the test at start included.
  uint64_t refused() const { return zap_ == nullptr ? 0 : zap_->refused(); }

  // Returns null unless this process admits tickets.
  KnownTickets* tickets() const { return tickets_.get(); }
  const std::optional<KeyPair>& key() const { return options_.key; }
  // Only a worker with a ticket can use the twin of a lane, which costs a descriptor.
  bool LanesHaveTwins() const { return tickets_ != nullptr && tickets_->HasAny(); }

 private:
  explicit Sockets(SocketsOptions options);
  zmq::socket_t NewSocket(Channel channel, bool bound, uint64_t lane);
  void SetCurve(zmq::socket_t& socket, bool bound, const KeyPair& own) const;
  void Secure(zmq::socket_t& socket, Channel channel, bool bound, uint64_t lane) const;
  void BindTwin(Channel channel, Bound& bound) const;
  absl::Status PostDoorkeeper();
  absl::Status CheckDoorkeeper();

  SocketsOptions options_;
  zmq::context_t context_;
  std::unique_ptr<KnownTickets> tickets_;
  std::unique_ptr<ZapHandler> zap_;
  std::unique_ptr<Dialer> dialer_;  // null: connections are direct
};

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_SOCKETS_H_
