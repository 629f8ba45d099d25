#include "ventilator/schedule/distance.h"

#include <algorithm>

#include "ventilator/lanes/shares.h"

namespace fanmill::ventilator {
namespace {

constexpr Duration kFarRoundTripMin = Millis(10);
constexpr Duration kFarRoundTripMax = Seconds(1);
constexpr int kLongInRoundTrips = 20;
constexpr int kRoundTripsWithFiles = 3;  // for the chunk, the list of files, and their pieces
constexpr int kPromptInDelays = 8;       // from the sending of a chunk to the ack of the next one

Duration FarRoundTrip(const Lane& lane) {
  const Duration round_trip = lane.delay.RoundTrip();
  return round_trip < kFarRoundTripMin ? Duration{0} : std::min(round_trip, kFarRoundTripMax);
}

uint64_t InNs(Duration time) { return static_cast<uint64_t>(time.count()) * 1000; }

}  // namespace

uint64_t LongTaskNs(const Lane& lane) { return InNs(kLongInRoundTrips * FarRoundTrip(lane)); }

bool IsFarFor(const Lane& lane, const Batch& batch) {
  return batch.costs.learned_ns() != 0 && batch.costs.learned_ns() < LongTaskNs(lane);
}

uint64_t BridgeNs(Instant now, const Lane& lane, const Batch& batch) {
  Duration delay = FarRoundTrip(lane);
  if (delay == Duration{0} || !lane.results.backlogs().empty()) return 0;
  // Rivals need equal work in advance, so the files of any batch on the lane count.
  const auto has_files = [](const auto& window) { return window.shares->batch->spec.has_files(); };
  if (batch.spec.has_files() || std::ranges::any_of(lane.windows.all(), has_files))
    delay *= kRoundTripsWithFiles;
  // Two chunks fill the window, and each must last for the delay.
  return now <= lane.acked_chunk_sent + kPromptInDelays * delay ? InNs(2 * delay) : 0;
}

}  // namespace fanmill::ventilator
