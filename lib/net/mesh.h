// Mesh: the connections among a few processes that share a secret, such as the parts of a gang.
// It admits no other peer. A message is lost only if its connection breaks.
#ifndef FANMILL_LIB_NET_MESH_H_
#define FANMILL_LIB_NET_MESH_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "lib/core/instant.h"
#include "lib/net/free_ports.h"
#include "lib/net/line.h"
#include "lib/net/sockets.h"

namespace fanmill {

class Mesh {
 public:
  struct Incoming {
    uint64_t connection;
    std::string bytes;
  };

  // REQUIRES: the secret has 32 random bytes.
  static absl::StatusOr<Mesh> Open(const std::string& secret);
  absl::Status Listen(OpenPort port);
  // Calls the process at this address `peer`. It connects in the background, and again if needed.
  absl::Status Connect(uint32_t peer, const Address& address);

  // REQUIRES: Connect has succeeded for the peer.
  void Send(uint32_t peer, const std::string& bytes);
  // REQUIRES: Listen has succeeded.
  void Reply(uint64_t connection, const std::string& bytes);
  // Returns nullopt at the deadline, or if the other descriptor is readable.
  std::optional<Incoming> Receive(Instant deadline, int other_fd = -1);
  // Lets the destructor wait up to this time for the messages of Send that have not left yet.
  void LingerFor(Duration patience);

 private:
  static constexpr uint32_t kListener = UINT32_MAX;

  std::unique_ptr<Sockets> sockets_;
  std::map<uint32_t, Line> lines_;  // by peer
};

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_MESH_H_
