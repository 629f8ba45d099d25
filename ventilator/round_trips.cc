#include "ventilator/round_trips.h"

#include <algorithm>
#include <utility>

#include "lib/core/padding.h"

namespace fanmill::ventilator {
namespace {

// An echo needs a lane, also the one that goes straight to the sink.
constexpr uint64_t kSinkLane = 1;

uint64_t RoundTripUs(Duration time) {
  return static_cast<uint64_t>(std::max(time, Micros(1)).count());
}

}  // namespace

uint64_t RoundTrips::Measurement::NonceAt(Instant now) const {
  return times.doctor() + static_cast<uint64_t>((now - began).count());
}

uint64_t RoundTrips::Measurement::AgeOf(uint64_t nonce, Instant now) const {
  const uint64_t sent_us = nonce - times.doctor();
  if (sent_us > static_cast<uint64_t>((now - began).count())) return 0;
  return RoundTripUs(now - began - Micros(static_cast<int64_t>(sent_us)));
}

void RoundTrips::OnRequest(Instant now, PeerId from, const pb::ProbeRequest& request,
                           Outbox& outbox) {
  auto found = std::ranges::find(measurements_, request.doctor(),
                                 [](const Measurement& each) { return each.times.doctor(); });
  if (found == measurements_.end()) {
    if (measurements_.size() >= kMeasurementsMax) measurements_.pop_front();
    found = measurements_.emplace(measurements_.end());
    found->times.set_doctor(request.doctor());
    found->incarnation = request.incarnation();
    found->is_large = doctor::IsPadded(request);
    found->began = found->repeat_at = now;
  }
  Lane* const lane = lanes_.ByIncarnation(found->incarnation);
  if (now >= found->repeat_at) Probe(now, *found, lane, outbox);
  pb::Envelope envelope = mill_.NewEnvelope();
  pb::ProbeReply& reply = *envelope.mutable_probe_reply();
  reply = found->times;
  if (lane != nullptr) reply.set_lane(lane->endpoint);
  reply.set_lanes(lanes_.all().size());
  reply.set_lanes_max(mill_.options.lanes_max);
  if (mill_.sink_room == 0) reply.set_sink_full(mill_.sink_full);
  outbox.Send(from, std::move(envelope));
}

// Every report of a worker is compared with all measurements, so they must not stay.
void RoundTrips::DropOld(Instant now) {
  std::erase_if(measurements_, [&](const Measurement& each) {
    return now >= each.repeat_at + mill_.options.lease;
  });
}

void RoundTrips::Probe(Instant now, Measurement& measurement, Lane* lane, Outbox& outbox) {
  measurement.repeat_at = now + mill_.options.probe_every;
  if (measurement.times.sink_us() == 0) {
    pb::Envelope envelope = mill_.NewEnvelope();
    envelope.mutable_probe_echo()->set_lane(kSinkLane);
    envelope.mutable_probe_echo()->set_nonce(measurement.NonceAt(now));
    envelope.mutable_probe_echo()->set_timed(true);
    outbox.Send(PeerId{Channel::kResults}, std::move(envelope));
  }
  if (lane == nullptr || lane->endpoint.empty()) return;
  if (std::exchange(measurement.lane, lane->token) != lane->token) {
    measurement.ask = leases_.AskNow(now, *lane, outbox);
    measurement.asked = now;
  }
  pb::Envelope envelope = mill_.NewEnvelope();
  envelope.mutable_probe()->set_lane(lane->token);
  envelope.mutable_probe()->set_nonce(measurement.NonceAt(now));
  envelope.mutable_probe()->set_timed(true);
  if (measurement.is_large) doctor::Pad(*envelope.mutable_probe(), doctor::kLargeProbeBytes);
  outbox.Send(PeerId{Channel::kLane, lane->token}, std::move(envelope));
}

void RoundTrips::OnReport(Instant now, uint64_t incarnation, const pb::LeaseReport& report) {
  DropOld(now);
  for (Measurement& each : measurements_) {
    if (each.incarnation != incarnation || each.ask == 0) continue;
    if (each.times.lease_us() == 0 && report.sequence() >= each.ask) {
      each.times.set_lease_us(RoundTripUs(now - each.asked));
    }
    if (each.times.lane_us() == 0 && report.probe() != 0) {
      each.times.set_lane_us(each.AgeOf(report.probe(), now));
    }
  }
}

void RoundTrips::OnEcho(Instant now, const pb::ProbeEcho& echo) {
  for (Measurement& each : measurements_) {
    const uint64_t age_us = each.AgeOf(echo.nonce(), now);
    if (age_us == 0) continue;
    mill_.Count("R138");
    if (echo.lane() == kSinkLane && each.times.sink_us() == 0) each.times.set_sink_us(age_us);
    if (echo.lane() != kSinkLane && each.times.ring_us() == 0) each.times.set_ring_us(age_us);
  }
}

}  // namespace fanmill::ventilator
