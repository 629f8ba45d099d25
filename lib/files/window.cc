#include "lib/files/window.h"

#include <algorithm>

namespace fanmill {
namespace {

constexpr Duration kNearQueueMax = Millis(50);
constexpr int kRoundTripsPerQueue = 3;
// TCP doubles its own window for about so long. Until then, a late reply shows no full link.
constexpr int kOpeningRoundTrips = 10;
constexpr Duration kLinkRestsAfter = Seconds(1);
constexpr Duration kReplyPatienceMin = Seconds(2);
constexpr Duration kReplyPatienceMax = Seconds(32);
constexpr Duration kVeryLongRoundTrip = Millis(100);
constexpr uint64_t kBacklogBytes = 3 * kPieceBytesMax;

// On a very long link, TCP needs long to recover from a loss, and does so only while bytes wait.
Duration FarQueue(Duration shortest, Duration round_trip, uint64_t flying) {
  const Duration backlog = round_trip * static_cast<int64_t>(kBacklogBytes) /
                           static_cast<int64_t>(std::max<uint64_t>(flying, 1));
  return std::max(shortest / kRoundTripsPerQueue,
                  std::min(backlog, 2 * (shortest - kVeryLongRoundTrip)));
}

}  // namespace

void Window::OnSend(Instant now, uint64_t bytes, uint64_t flying) {
  if (bytes <= kSmallRequestBytesMax) return;
  if (now >= rests_at_ && flying <= kSmallRequestBytesMax) {
    began_ = now;
    bytes_ = std::min(bytes_, kNearWindowBytes);
  }
  sent_ = now;
}

// The replies of one window together scale it by the ratio of the wanted and the real round trip.
void Window::OnReply(Instant now, Duration round_trip, uint64_t bytes, uint64_t flying) {
  OnRoundTrip(round_trip);
  if (bytes > kSmallRequestBytesMax) {
    crossing_ = round_trip - shortest_;
    rests_at_ = now + kLinkRestsAfter;
  }
  const auto scaled = [&](Duration queue) {
    const bool is_opening = now < began_ + kOpeningRoundTrips * shortest_;
    const auto wanted_us = static_cast<uint64_t>((shortest_ + queue).count());
    const auto real_us = static_cast<uint64_t>(std::max<int64_t>(round_trip.count(), 1));
    const uint64_t share = std::min(bytes, bytes_);
    return bytes_ - share +
           std::min(is_opening ? UINT64_MAX : share * wanted_us / real_us, 2 * share);
  };
  const uint64_t fitting = std::max(std::min(scaled(kNearQueueMax), kNearWindowBytes),
                                    scaled(FarQueue(shortest_, round_trip, flying)));
  // A window that is mostly unused proves nothing about a larger one.
  const uint64_t proven = std::clamp(4 * flying, bytes_, kFarWindowBytesMax);
  bytes_ = std::clamp<uint64_t>(fitting, kPieceBytesMax, proven);
}

void Window::OnRoundTrip(Duration round_trip) {
  shortest_ = std::min(shortest_, round_trip);
  longest_ = std::max(round_trip, longest_ - longest_ / 8);
}

void Window::OnSilence() {
  crossing_ = 2 * patience();
  longest_ = patience() / 2;
  bytes_ = kPieceBytesMax;
}

// On a slow link, one piece needs longer than the wanted queue, so the window is at its minimum.
// The pieces then follow each other at that distance in time, until the first reply is due.
Instant Window::OpensAt(uint64_t flying) const {
  if (flying + kPieceBytesMax / 2 <= bytes_) return Instant{};
  const auto paced = static_cast<uint64_t>(
      1 + std::min<int64_t>(round_trip() / std::max(crossing_, Micros(1)), kRoundTripsPerQueue));
  return flying <= paced * kPieceBytesMax + kSmallRequestBytesMax ? sent_ + crossing_ : kNever;
}

Duration Window::patience() const {
  return std::clamp(4 * longest_, kReplyPatienceMin, kReplyPatienceMax);
}

}  // namespace fanmill
