// Tunnel: copies bytes between a peer's TCP connection and a local ZeroMQ socket. It reads
// from one side only while the other side takes the bytes.
#ifndef FANMILL_LIB_NET_TUNNEL_H_
#define FANMILL_LIB_NET_TUNNEL_H_

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "lib/os/file.h"
#include "lib/os/poller.h"

namespace fanmill {

class Tunnel {
 public:
  enum class Origin { kPeer, kOwn };
  // Sees the bytes before they pass. Returns false to end the tunnel.
  using Observer = std::function<bool(Origin, std::string_view)>;

  // `on_end` has to destroy the tunnel.
  Tunnel(Poller& poller, FileDescriptor peer, FileDescriptor own, Observer observer,
         std::function<void()> on_end);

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
  static bool Write(Side& to, std::string_view bytes);

  Side peer_;
  Side own_;
  const Observer observer_;
  std::function<void()> on_end_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_TUNNEL_H_
