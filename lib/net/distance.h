// Distance: the round trip to a server, by which the waits for that server grow. ZeroMQ shows
// nothing of a handshake, so a late reply starts a knock: a plain connection that waits for the
// server's first byte. A near or absent server keeps a round trip of about 0. R266
#ifndef FANMILL_LIB_NET_DISTANCE_H_
#define FANMILL_LIB_NET_DISTANCE_H_

#include <memory>
#include <string>

#include "lib/core/instant.h"
#include "lib/net/address.h"

namespace fanmill {

struct KeyPair;

// The first reply on a connection needs six round trips. The others allow for lost packets.
inline constexpr int kRoundTripsPerWait = 12;
inline constexpr Duration kKnockAfter = Millis(600);

// All objects of a process for the same host or door share their measurement. Thread-safe.
class Distance {
 public:
  // `key` may be null. If its ticket names a door, the way leads through that.
  Distance(Address server, const KeyPair* key);

  // Call this while a reply is missing. It starts a knock if one is due, and never blocks.
  void OnSilence(Instant since) const;

  Duration round_trip() const;
  // Returns how long to wait for this server, if `near` suits a near one.
  Duration Stretch(Duration near) const { return near + kRoundTripsPerWait * round_trip(); }
  // Returns true if a socket that was opened then may still be in its handshake.
  bool MayBeConnecting(Instant opened) const;

 private:
  struct Measurement;
  static std::shared_ptr<Measurement> MeasurementOf(const std::string& way);
  void Measure() const;
  bool TimeKnock(const Address& address, bool may_raise) const;

  Address server_;
  std::string door_;
  std::shared_ptr<Measurement> shared_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_DISTANCE_H_
