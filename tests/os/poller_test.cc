// Events and alarms of a poller.
#include "lib/os/poller.h"

#include <gtest/gtest.h>
#include <sys/eventfd.h>

#include <memory>

#include "lib/os/clock.h"

namespace fanmill {
namespace {

TEST(Poller, DoesNotCallAWatchThatEndedInTheSameTurn) {
  Poller poller;
  const FileDescriptor one(eventfd(1, 0)), other(eventfd(1, 0));
  std::unique_ptr<Watch> first, second;
  int calls = 0;
  const auto end_both = [&](uint32_t) {
    first.reset();
    second.reset();
    ++calls;
  };
  first = std::make_unique<Watch>(poller, one.get(), end_both);
  second = std::make_unique<Watch>(poller, other.get(), end_both);
  second->CallAt(Now());
  poller.Turn();
  EXPECT_EQ(calls, 1);
}

TEST(Poller, KeepsTheEarlierAlarmAndCallsItOnceInATurn) {
  Poller poller;
  int calls = 0;
  Watch watch(poller, Watch::kNoDescriptor, [&](uint32_t) {
    ++calls;
    watch.CallAt(Instant{});
  });
  watch.CallAt(Now());
  watch.CallAt(Now() + Seconds(3600));
  poller.Turn();
  EXPECT_EQ(calls, 1);
  poller.Turn();
  EXPECT_EQ(calls, 2);
}

}  // namespace
}  // namespace fanmill
