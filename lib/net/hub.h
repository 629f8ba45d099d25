// Hub: a whole cluster on one thread. Several nodes that reach each other in memory: what loops and
// ZeroMQ are to a cluster of processes. Like these it knows no rule of the protocol.
//
// Each channel has one node that listens on it, and any number of others that connect; so an
// endpoint need not say more than that there is one. What is sent arrives, in order, but where
// nobody is.
#ifndef FANMILL_LIB_NET_HUB_H_
#define FANMILL_LIB_NET_HUB_H_

#include <poll.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "lib/core/node.h"
#include "lib/net/client_sockets.h"
#include "lib/os/local_peer.h"
#include "lib/os/mailbox.h"

namespace fanmill {

// That wait to be heard, of one thread outside: then it is told that there is no room.
inline constexpr int kGuestMessagesMax = 1000;

class Hub {
 public:
  // One node, what it listens on, and the peers that are its own. All of it outlives the hub.
  struct Resident {
    Node& node;
    std::vector<Channel> listens;
    std::vector<std::pair<Channel, LocalPeer*>> peers;
    std::function<void(int exit_code)> on_done = {};  // the node is not called any more
  };

  Hub();
  ~Hub();
  Hub(const Hub&) = delete;

  // Before Run, or on its thread.
  void Add(Resident resident);
  // Until all nodes are done.
  void Run();

  // From any thread, also before Run. Has it called on the hub's thread.
  void Post(std::function<void()> act) { posted_.Put(std::move(act)); }
  // For a thread outside: a way to the node that listens there. The hub outlives it.
  std::unique_ptr<Dealer> ConnectDealer(Channel channel);
  std::unique_ptr<Ear> ConnectEar(const std::vector<std::string>& prefixes);

 private:
  struct Home;
  using Box = Mailbox<Message>;
  class Guest;
  class GuestDealer;
  class GuestEar;
  // Who connected: a node, or a guest.
  struct Connection {
    Home* home = nullptr;
    std::shared_ptr<Box> box = {};
    std::vector<std::string> prefixes = {};  // kSignal: what it subscribed to
  };
  struct Delivery {
    Home* to;
    PeerId from;
    Message message;
  };

  void Turn();
  void StartNew();
  Duration Patience() const;
  void PreparePoll();
  void Wait();
  void Collect(Home& home);
  void Flush(Home& home);
  void SendOut(Home& from, PeerId to, Message message);
  void OnRequest(Home& from, const Message& request);  // of a node to kNet
  void Disconnect(Home& home, Channel channel);
  bool ToListener(PeerId from, Message message);
  bool ToConnected(PeerId to, const Message& message);
  void Publish(const Signal& signal);
  void Leave(Home& home);

  std::vector<std::unique_ptr<Home>> homes_;
  std::map<Channel, Home*> listeners_;
  std::map<PeerId, Connection> connections_;  // by what the listening node calls them
  std::atomic<uint64_t> last_connection_{0};
  std::vector<Delivery> deliveries_;  // of the next turn
  Mailbox<std::function<void()>> posted_;
  int unseen_turns_ = 0;      // since it looked whether something came from outside
  bool has_new_ = false;      // homes that have not started
  std::vector<pollfd> poll_;  // what is posted, then peers with an event
  std::vector<bool*> polled_peers_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_HUB_H_
