// Tunnel: copies bytes between a peer's TCP connection and a ZeroMQ socket of the relay. It reads
// from one side only while the other side takes the bytes.
#ifndef FANMILL_RELAY_GATE_TUNNEL_H_
#define FANMILL_RELAY_GATE_TUNNEL_H_

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "lib/os/file.h"
#include "lib/os/poller.h"
#include "relay/gate/handshake.h"

namespace fanmill::relay {

class Tunnel {
 public:
  enum class Event { kAdmitted, kEnded };

  // At kEnded, `on_event` has to destroy the tunnel.
  Tunnel(Poller& poller, FileDescriptor peer, FileDescriptor own, bool needs_key,
         std::function<void(Event)> on_event);

  const Handshake& handshake() const { return handshake_; }

 private:
  struct Side {
    Side(Poller& poller, FileDescriptor socket, Watch::Handler handler)
        : fd(std::move(socket)), watch(poller, fd.get(), std::move(handler)) {}

    FileDescriptor fd;
    Watch watch;
    std::string unsent;  // to this side
  };

  void OnEvents(Side& side, Side& other, uint32_t events);
  // These return false if the tunnel has to end.
  bool Copy(Side& from, Side& to);
  bool Observe(const Side& from, std::string_view bytes);
  static bool Write(Side& to, std::string_view bytes);

  Side peer_;
  Side own_;
  Handshake handshake_;
  std::function<void(Event)> on_event_;
};

}  // namespace fanmill::relay

#endif  // FANMILL_RELAY_GATE_TUNNEL_H_
