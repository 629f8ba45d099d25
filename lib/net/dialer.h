// Dialer: leads the ZeroMQ sockets of one context through a cluster's door. A socket connects to an
// abstract socket of the dialer, whose thread calls the door and copies the bytes. New connections
// resolve the door's name again, so they follow a move of the servers. R228
#ifndef FANMILL_LIB_NET_DIALER_H_
#define FANMILL_LIB_NET_DIALER_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "absl/status/statusor.h"
#include "lib/core/peer.h"
#include "lib/net/address.h"
#include "lib/net/tunnel.h"
#include "lib/os/mailbox.h"
#include "lib/os/poller.h"

namespace fanmill {

class Dialer {
 public:
  // Lanes and restarted servers get new ports, so only the newest ports of a channel stay open.
  static constexpr size_t kPortsPerChannelMax = 4;

  // `door` is HOST:PORT. Throws std::system_error if there is no room for a thread.
  explicit Dialer(std::string door);
  // Passes on the last bytes. REQUIRES: the context is closed.
  ~Dialer();

  // Returns a local address that leads to this port of the cluster. Thread-safe.
  absl::StatusOr<Address> Reach(Channel channel, uint16_t port);

 private:
  class DoorAddresses;
  struct Target {
    uint16_t port;
    std::string name;
    FileDescriptor listener;
    Duration pause{0};  // before the next call; it grows until a server replies
  };

  void Serve();
  void Accept(const std::shared_ptr<Target>& target);
  void AddTunnel(const std::shared_ptr<Target>& target, FileDescriptor door, FileDescriptor own);

  // The thread of a call shares these two, and may outlive the dialer.
  const std::shared_ptr<DoorAddresses> addresses_;
  const std::shared_ptr<Mailbox<std::function<void()>>> jobs_;

  std::mutex mutex_;
  std::map<Channel, std::deque<std::shared_ptr<Target>>> targets_;  // under the mutex

  // The rest belongs to the dialer's thread, which runs the jobs.
  Poller poller_;
  std::map<std::shared_ptr<Target>, Watch> listeners_;
  std::map<int, Tunnel> tunnels_;  // by the local descriptor
  Instant end_ = kNever;
  std::thread thread_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_DIALER_H_
