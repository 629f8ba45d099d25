// Gate: accepts the TCP connections of a relay or a door, and passes them to ZeroMQ sockets. libzmq
// checks the key, but it neither limits connections without one nor names a peer with a wrong one.
// The gate does both.
#ifndef FANMILL_RELAY_GATE_GATE_H_
#define FANMILL_RELAY_GATE_GATE_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>

#include "absl/status/statusor.h"
#include "lib/net/line.h"
#include "lib/net/sockets.h"
#include "lib/net/tunnel.h"
#include "lib/os/poller.h"
#include "relay/gate/handshake.h"
#include "relay/gate/strangers.h"
#include "relay/warnings.h"

namespace fanmill::relay {

// Limits the connections that have not shown a key yet. libzmq ends each of them after 10 s.
inline constexpr size_t kStrangersMax = 256;

// A TCP port of the gate. Its connections end with the socket behind it.
struct Port {
  Address address;
  FileDescriptor listener;
  std::unique_ptr<Watch> watch;
  Instant paused_from = kNever;  // then new connections wait in the kernel
};

struct Entrance {
  Line line;
  std::unique_ptr<Port> port;
};

class Gate {
 public:
  Gate(Poller& poller, bool needs_key, size_t connections_max);

  // Like Sockets::Bind. The gate outlives the port.
  absl::StatusOr<Entrance> Open(Sockets& sockets, Channel channel, Address address,
                                uint64_t lane = 0);
  // Opens a port whose connections call a port of the servers of this state directory. R228
  absl::StatusOr<std::unique_ptr<Port>> OpenDoor(Address address, const std::string& state);

 private:
  struct Connection {
    std::string host;
    Handshake handshake;
    // These three serve until the tunnel exists.
    FileDescriptor peer;
    std::string call = {};
    std::unique_ptr<Watch> awaits_call = {};
    std::unique_ptr<Tunnel> tunnel = {};
  };
  using OnConnection = std::function<void(uint64_t id)>;

  absl::StatusOr<std::unique_ptr<Port>> Listen(Address address, const char* option,
                                               const OnConnection& on_connection);
  void Accept(Port& port, const OnConnection& on_connection);
  void ReadCall(uint64_t id, const std::string& state);
  void Pass(uint64_t id, FileDescriptor own);
  bool Observe(uint64_t id, Tunnel::Origin origin, std::string_view bytes);
  // `refusal`: the reason for the log, if the connection was not admitted; empty: no line.
  void Close(uint64_t id, std::string_view refusal);
  void LogRefusal(const std::string& host, std::string_view why);

  Poller& poller_;
  const bool needs_key_;
  const size_t connections_max_;
  Strangers strangers_;
  Warnings warnings_;
  uint64_t last_id_ = 0;
  std::unordered_map<uint64_t, Connection> connections_;
};

}  // namespace fanmill::relay

#endif  // FANMILL_RELAY_GATE_GATE_H_
