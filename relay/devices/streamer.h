// Streamer: the Guide's PULL-to-PUSH device, for the results or for one lane. While the PUSH has no
// room, it holds one frame and does not read, so that the sender slows down (R24, R41).
#ifndef FANMILL_RELAY_DEVICES_STREAMER_H_
#define FANMILL_RELAY_DEVICES_STREAMER_H_

#include <cstdint>
#include <memory>
#include <optional>

#include "relay/devices/end.h"
#include "relay/upstream.h"

namespace fanmill::relay {

class Streamer {
 public:
  // `lane`: the token, if the entrance belongs to a lane.
  Streamer(Site& site, Entrance entrance, uint64_t lane = 0);

  // Connects again if the target has moved or restarted, or has taken no frame for a long time.
  void LeadTo(const Target& target);
  // Opens a new back end. Frames that wait in the old one are lost, as with any cut connection.
  void Reconnect();

 private:
  void Pass();
  // Returns false if the frame is held.
  bool Push(End& to, const Frame& frame);
  void HoldSince(Instant since);

  Site& site_;
  const uint64_t lane_;
  End front_;
  Target target_;
  std::unique_ptr<End> back_;
  std::optional<Frame> held_;
  Instant held_since_ = kNever;
};

}  // namespace fanmill::relay

#endif  // FANMILL_RELAY_DEVICES_STREAMER_H_
