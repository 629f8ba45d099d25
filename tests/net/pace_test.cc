#include "lib/net/pace.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace fanmill {
namespace {

constexpr uint64_t kLinkSpeed = 5'000'000;

uint64_t PaceAfterLong(uint64_t pace, Duration queued) {
  for (int piece = 0; piece < 200; ++piece) pace = NextPace(pace, kLinkSpeed, queued);
  return pace;
}

TEST(Pace, EmptiesTheQueueAndStillUsesTheLink) {  // R211
  constexpr int kPieces = 1000;
  const auto time_of_piece = [](uint64_t speed) { return Seconds(256 << 10) / int64_t(speed); };
  const Duration on_link = time_of_piece(kLinkSpeed);
  Duration queued = Millis(30), all_queued{0}, elapsed{0};
  uint64_t pace = kUnpaced;
  for (int piece = 0; piece < kPieces; ++piece) {
    pace = NextPace(pace, kLinkSpeed, queued);
    elapsed += time_of_piece(pace);
    queued = std::max(Duration{0}, queued + on_link - time_of_piece(pace));
    all_queued += queued;
  }
  EXPECT_LT(all_queued / kPieces, Millis(5));
  EXPECT_LT(elapsed, kPieces * on_link * 103 / 100);
}

TEST(Pace, KeepsItsShareIfAnotherConnectionFillsTheQueue) {
  EXPECT_EQ(PaceAfterLong(kUnpaced, Seconds(1)), kLinkSpeed / 10 * 9);
}

TEST(Pace, HasNoLimitWithoutAQueue) {
  EXPECT_EQ(NextPace(UINT64_MAX, kLinkSpeed, Duration{0}), kUnpaced);
  EXPECT_EQ(PaceAfterLong(kLinkSpeed, Duration{0}), kUnpaced);
}

}  // namespace
}  // namespace fanmill
