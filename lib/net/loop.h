// Loop: the one loop of a process that has one node. Wait for sockets, local peers and the next
// deadline; decode; let the node handle it; send what the node wants sent. It knows ZeroMQ and no
// rule of the protocol; the node knows the rules and nothing else.
#ifndef FANMILL_LIB_NET_LOOP_H_
#define FANMILL_LIB_NET_LOOP_H_

#include <poll.h>

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "lib/core/node.h"
#include "lib/net/lanes.h"
#include "lib/net/line.h"
#include "lib/net/quick_repeats.h"
#include "lib/net/sockets.h"
#include "lib/net/trace.h"
#include "lib/os/local_peer.h"

namespace fanmill {

struct LoopOptions {
  std::string program = "fanmill";  // in front of traced messages
  bool trace_messages = false;
};

// Runs one node, on one thread: the one that made it.
class Loop {
 public:
  explicit Loop(Sockets& sockets, LoopOptions options = {});

  // Before Run. Where it really listens: a port 0 became a number.
  absl::StatusOr<Address> Bind(Channel channel, const Address& address);
  void AddLanes(LaneOptions options);
  const Lanes& lanes() const { return *lanes_; }
  // The peer outlives the loop.
  void AddPeer(Channel channel, LocalPeer& peer);

  // Until the node is done; returns its exit code.
  int Run(Node& node);

 private:
  struct Peer {
    Channel channel;
    LocalPeer* peer;
    bool ready = true;  // may have messages for the node
  };

  // Each connecting socket has one.
  struct Attempt {
    Connect request;
    Distance distance;
    Instant silent_since;  // its start, or kNever after the first message
  };

  void Turn();
  void Wait();
  Duration Patience() const;
  void PreparePoll();
  void ReturnUndelivered();
  void ReceiveFrom(Line& line);
  // `bearer` is null unless the sender has a ticket.
  void OnFrame(const Received& received, const std::shared_ptr<const Bearer>& bearer);
  void GiveIfAllowed(PeerId from, Wire wire, const std::shared_ptr<const Bearer>& bearer);
  void Refuse(PeerId from, const std::string& reason, std::optional<Wire> reply);
  void CheckOwnTicket();
  void CollectPeers();
  void Flush();
  void SendOut(PeerId to, Message message);
  void SendFrame(Line* line, PeerId to, const Message& message);
  void OnRequest(Message& request);  // of the node to kNet
  void OpenLaneFor(uint64_t lane);
  void CloseLaneOf(uint64_t lane);
  void ConnectLine(const Connect& connect);
  bool IsStillConnecting(const Line* line, const Connect& connect) const;
  void CloseLine(std::unique_ptr<Line>& line);
  void NoteSilence(const std::string& controller);
  void Give(PeerId from, const Message& message);
  void LogBadFrame(Channel channel, const std::string& reason);
  void TouchSendOnly(Instant now);
  void Trace(Direction direction, PeerId peer, const Message& message);
  std::unique_ptr<Line>& LineOf(Channel channel) { return lines_[static_cast<size_t>(channel)]; }

  Sockets& sockets_;
  LoopOptions options_;
  // By channel. The lanes that were bound are in lanes_.
  std::array<std::unique_ptr<Line>, 8> lines_;
  std::map<const Line*, Attempt> attempts_;
  std::optional<Lanes> lanes_;
  std::vector<Peer> peers_;
  Node* node_ = nullptr;
  Outbox outbox_;
  std::vector<Undeliverable> undelivered_;  // told to the node in the next turn
  std::vector<Message> to_node_;            // of kNet, likewise
  std::vector<Message> collected_;
  std::vector<pollfd> poll_;  // of receiving lines, then of peers with an event
  std::vector<Line*> polled_lines_;
  std::vector<size_t> polled_peers_;
  bool lines_changed_ = true;
  Instant trim_at_{};
  Instant touch_at_;
  QuickRepeats quick_repeats_;
  std::map<std::pair<Channel, std::string>, uint64_t> bad_frames_;  // by channel and reason
  bool heard_control_ = false;                                      // since it was connected
  uint32_t silences_ = 0;  // in a row: how often it was connected anew, unheard
};

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_LOOP_H_
