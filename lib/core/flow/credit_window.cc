#include "lib/core/flow/credit_window.h"

#include <algorithm>

namespace fanmill {
namespace {

constexpr uint64_t kWindowBytesMin = 2 * kSliceBytesMin;
constexpr Duration kQueueAim = Millis(500);
constexpr Duration kWindowRestsAfter = Seconds(2);
constexpr uint64_t kWindowGrowth = 4;  // in one round trip
constexpr uint64_t kSlicesInWindow = 4;
// Each slice shows progress, so it must arrive soon even if the link gets a thousand times slower.
constexpr uint64_t kSafeSliceBytes = 32 << 10;
constexpr Duration kQuickSlice = Millis(10);

// Returns the bytes that cross in `time`, if `bytes` have needed `taken`.
uint64_t AtSameRate(uint64_t bytes, Duration taken, Duration time) {
  const auto taken_us = static_cast<double>(std::max<int64_t>(taken.count(), 1));
  return static_cast<uint64_t>(static_cast<double>(bytes) * static_cast<double>(time.count()) /
                               taken_us);
}

}  // namespace

void CreditWindow::OnCredit(Instant now, const Sample& answered) {
  const Duration delay = now - answered.sent;
  round_trip_ = std::min(round_trip_, delay);
  if (answered.bytes == 0) return;
  const uint64_t fitting = AtSameRate(answered.bytes, delay, Aim());
  const Duration spread = now - answered.oldest_sent;
  if (delay > Aim()) {
    bytes_ = std::clamp(fitting, kWindowBytesMin, bytes_);
  } else {
    // A trickle of bytes proves little about the link.
    const uint64_t proven = AtSameRate(answered.bytes, std::max(spread, Aim()), Aim());
    bytes_ = std::clamp(std::min(fitting, kWindowGrowth * proven), bytes_, kWindowBytesMax);
  }
  quick_bytes_ = AtSameRate(answered.bytes, delay, kQuickSlice);
}

void CreditWindow::OnSend(Instant now) {
  if (now > last_sent_ + kWindowRestsAfter) bytes_ = std::min(bytes_, kWindowBytesFirst);
  last_sent_ = now;
}

uint64_t CreditWindow::SliceBytes() const {
  return std::clamp(bytes_ / kSlicesInWindow, kSliceBytesMin,
                    std::max(kSafeSliceBytes, quick_bytes_));
}

uint64_t CreditWindow::BytesIn(Duration time) const { return AtSameRate(bytes_, kQueueAim, time); }

Duration CreditWindow::Aim() const { return kQueueAim + 2 * round_trip_; }

}  // namespace fanmill
