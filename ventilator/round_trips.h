// RoundTrips: measures for a doctor how long messages take to a worker, to the sink, and around the
// ring (R138). It has no timer: the doctor repeats its request, and each request repeats the
// probes.
#ifndef FANMILL_VENTILATOR_ROUND_TRIPS_H_
#define FANMILL_VENTILATOR_ROUND_TRIPS_H_

#include <cstdint>
#include <deque>

#include "ventilator/lanes/leases.h"
#include "ventilator/mill.h"

namespace fanmill::ventilator {

class RoundTrips {
 public:
  static constexpr size_t kMeasurementsMax = 256;  // a further one replaces the oldest

  RoundTrips(Mill& mill, Lanes& lanes, Leases& leases)
      : mill_(mill), lanes_(lanes), leases_(leases) {}

  void OnRequest(Instant now, PeerId from, const pb::ProbeRequest& request, Outbox& outbox);
  void OnReport(Instant now, uint64_t incarnation, const pb::LeaseReport& report);
  void OnEcho(Instant now, const pb::ProbeEcho& echo);

 private:
  struct Measurement {
    pb::ProbeReply times;
    uint64_t incarnation = 0;
    bool is_large = false;  // its probes on the lane are padded
    Instant began{};
    Instant repeat_at{};
    uint64_t lane = 0;  // its token
    uint64_t ask = 0;   // the sequence of the first request for a report on that lane
    Instant asked{};

    // A nonce contains the time of its probe, so that a late echo still gives the right time.
    uint64_t NonceAt(Instant now) const;
    // Returns the age of the probe in microseconds, or 0 if it belongs to another measurement.
    uint64_t AgeOf(uint64_t nonce, Instant now) const;
  };

  void DropOld(Instant now);
  void Probe(Instant now, Measurement& measurement, Lane* lane, Outbox& outbox);

  Mill& mill_;
  Lanes& lanes_;
  Leases& leases_;
  std::deque<Measurement> measurements_;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_ROUND_TRIPS_H_
