// The window of a transfer and the pages of a reader, on a link with a rate, a delay and one queue.
#include "lib/files/window.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <utility>

#include "lib/core/flow/page_size.h"

namespace fanmill {
namespace {

struct WindowedLink {
  WindowedLink(int64_t mbit, Duration delay) : mbit(mbit), delay(delay) {
    window.OnRoundTrip(delay);
  }

  // Returns the share of the time in which the link was busy.
  double Move(int pieces) {
    const Duration crossing = Micros(static_cast<int64_t>(kPieceBytesMax) * 8 / mbit);
    const Instant began = now;
    queue_max = Duration{0};
    for (int left = pieces; left > 0;) {
      const uint64_t flying = flights.size() * kPieceBytesMax;
      const Instant opens = std::max(now, window.OpensAt(flying));
      if (flights.empty() || opens < flights.front().second) {
        now = opens;
        window.OnSend(now, kPieceBytesMax, flying);
        free_at = std::max(free_at, now) + crossing;
        queue_max = std::max(queue_max, free_at - now);
        flights.emplace_back(now, free_at + delay);
      } else {
        now = flights.front().second;
        window.OnReply(now, now - flights.front().first, kPieceBytesMax, flying);
        flights.pop_front();
        --left;
      }
    }
    return static_cast<double>(pieces * crossing.count()) /
           static_cast<double>((now - began).count());
  }

  int64_t mbit;
  Duration delay;
  Window window;
  Instant now{Seconds(100)};
  Instant free_at{};
  Duration queue_max{0};
  std::deque<std::pair<Instant, Instant>> flights;  // the times of a request and of its reply
};

TEST(Window, FillsALongLinkAndKeepsItsQueueShort) {  // R179
  for (const int64_t mbit : {100, 300, 800}) {
    WindowedLink link(mbit, Millis(80));
    EXPECT_GT(link.Move(1000), 0.85) << mbit;
    EXPECT_GT(link.Move(1000), 0.98) << mbit;
    EXPECT_LT(link.queue_max, Millis(70)) << mbit;
  }
}

TEST(Window, FillsASlowLinkWithAQueueOfOnePiece) {  // R179
  for (const int64_t delay_ms : {5, 60, 130}) {
    WindowedLink link(20, Millis(delay_ms));
    link.Move(100);
    EXPECT_GT(link.Move(100), 0.95) << delay_ms;
    EXPECT_LT(link.queue_max, Millis(110)) << delay_ms;
  }
}

TEST(Window, KeepsAFewPiecesWaitingOnAVeryLongLink) {  // R179
  WindowedLink link(20, Millis(400));
  link.Move(200);
  EXPECT_GT(link.Move(100), 0.98);
  EXPECT_GT(link.queue_max, Millis(250));
  EXPECT_LT(link.queue_max, Millis(500));
}

TEST(Window, StopsAtItsLimitsAndShrinksBehindAQueue) {  // R179
  WindowedLink near(1000, Micros(200));
  near.Move(100);
  EXPECT_EQ(near.window.bytes(), kNearWindowBytes);
  WindowedLink far(1000, Seconds(1));
  far.Move(1000);
  EXPECT_EQ(far.window.bytes(), kFarWindowBytesMax);
  far.mbit = 1;
  far.Move(200);
  EXPECT_EQ(far.window.bytes(), kPieceBytesMax);
}

TEST(Window, DoesNotGrowByATrickle) {  // R179
  Window window;
  for (int i = 0; i < 1000; ++i) window.OnReply(Instant{Seconds(i)}, Millis(80), 20'000, 20'000);
  EXPECT_EQ(window.bytes(), Window().bytes());
}

TEST(Window, DoublesItsPatienceAfterEachSilence) {
  Window window;
  EXPECT_EQ(window.patience(), Seconds(2));
  window.OnSilence();
  EXPECT_EQ(window.patience(), Seconds(4));
  for (int i = 0; i < 20; ++i) window.OnSilence();
  EXPECT_EQ(window.patience(), Seconds(32));
}

TEST(PageSize, FollowsTheRateAndTheRoundTrip) {
  const auto settled = [](int64_t mbit, Duration delay) {
    PageSize page;
    for (int i = 0; i < 4; ++i) {
      if (page.NeedsRoundTrip()) page.OnRoundTrip(delay);
      page.OnPage(delay + Micros(static_cast<int64_t>(page.bytes()) * 8 / mbit), true);
    }
    return page.bytes();
  };
  EXPECT_EQ(settled(100, Millis(80)), PageSize::kBytesMax);
  EXPECT_EQ(settled(1000, Millis(1)), PageSize::kNearBytes);
  EXPECT_EQ(settled(10, Millis(1)), PageSize::kBytesMin);
  EXPECT_EQ(settled(2, Millis(80)), PageSize::kBytesMin);
}

}  // namespace
}  // namespace fanmill
