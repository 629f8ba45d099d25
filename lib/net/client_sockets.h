// Single sockets for programs and threads that have no Loop, such as the command and the guardian.
// Each socket belongs to one thread.
#ifndef FANMILL_LIB_NET_CLIENT_SOCKETS_H_
#define FANMILL_LIB_NET_CLIENT_SOCKETS_H_

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/core/instant.h"
#include "lib/core/peer.h"
#include "lib/core/signal.h"
#include "lib/net/free_ports.h"
#include "lib/net/transit.h"
#include "proto/fanmill.pb.h"

namespace fanmill {

struct KeyPair;
class Sockets;

// Sends requests and waits for replies. It skips invalid frames.
class Dealer {
 public:
  virtual ~Dealer() = default;
  // False when the queue is full: nobody has been reading for a long time.
  virtual bool Send(const v1::Envelope& envelope) = 0;
  // The next message within `timeout`, else nothing. A signal of the process interrupts the wait.
  // So does a flow that has sent its last bytes, or needs a mark.
  virtual std::optional<v1::Envelope> Receive(Duration timeout) = 0;
  // What the last refused frame was, for a person; empty: none was.
  virtual std::string LastBadFrame() const = 0;
  // Becomes readable when Receive may have a message again, after it has returned none. It is -1
  // inside a hub.
  virtual int event_fd() const { return -1; }
  // Returns when Receive needs a call even without an event.
  virtual Instant NextDeadline() const { return kNever; }
  // It is 0 until a reply from that host has been late. See Distance.
  virtual Duration round_trip() const { return Duration{0}; }

  // Sends a mark whose credit advances Transit::settled, unless the flow has unconfirmed messages.
  virtual void SendMark() {}
  virtual Transit transit() const { return {.settled = kNever}; }
};

// Receives the cluster's signals and skips invalid frames. A signal waits until Receive is called,
// but one that was sent while the connection was broken is lost.
class Ear {
 public:
  virtual ~Ear() = default;
  // The next signal that has come; never waits.
  virtual std::optional<Signal> Receive() = 0;
};

// Receives requests, and sends replies to their connections. It skips invalid frames.
class Router {
 public:
  virtual ~Router() = default;
  // Returns the connection and its request, or nullopt if none waits.
  virtual std::optional<std::pair<uint64_t, v1::Envelope>> Receive() = 0;
  // Returns false if the connection is closed, or its queue is full.
  virtual bool Send(uint64_t connection, v1::Envelope envelope) = 0;
  // Returns true if a reply waits for the connection's credits. R249
  virtual bool HasUnsent(uint64_t connection) const = 0;
  // Becomes readable when Receive may have a message again, after it has returned none.
  virtual int event_fd() const = 0;
  // Returns when Receive needs a call even without an event.
  virtual Instant NextDeadline() const = 0;
};

// Creates the sockets of one client, which share the threads of one context. It outlives them.
// Several threads may connect at once.
class ClientSockets {
 public:
  // `key` is null without CURVE.
  static absl::StatusOr<std::unique_ptr<ClientSockets>> Open(const KeyPair* key,
                                                             bool insecure_network);
  ~ClientSockets();

  // An endpoint is numeric, as in the proto's Endpoints. Both functions return kInvalidArgument for
  // an endpoint that Sockets does not allow.
  absl::StatusOr<std::unique_ptr<Dealer>> ConnectDealer(Channel channel,
                                                        const std::string& endpoint);
  // `prefixes` selects the signals; see SignalPrefix.
  absl::StatusOr<std::unique_ptr<Ear>> ConnectEar(const std::string& endpoint,
                                                  const std::vector<std::string>& prefixes);
  // Takes over the port's socket, unless it fails.
  absl::StatusOr<std::unique_ptr<Router>> Serve(Channel channel, OpenPort& port);

 private:
  explicit ClientSockets(std::unique_ptr<Sockets> sockets);
  std::unique_ptr<Sockets> sockets_;
};

// Sends one message without a reply, from a process that is about to end.
// Connects, sends, and waits until the message left this machine, `patience` at most: nobody can
// tell whether it arrived. `endpoint` is numeric; `key` is null without CURVE.
absl::Status SendOnce(Channel channel, const std::string& endpoint, const KeyPair* key,
                      const v1::Envelope& envelope, Duration patience);

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_CLIENT_SOCKETS_H_
