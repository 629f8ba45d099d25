#include "pipeline/driver/head_start.h"

#include <gtest/gtest.h>

namespace fanmill::pipeline {
namespace {

TEST(HeadStart, EndsSoonAfterItsLastLeaderOrAtItsDeadline) {
  const Instant start(Seconds(100));
  HeadStart head_start(start);
  head_start.AddLeader();
  head_start.AddLeader();
  head_start.OnLeaderSent(start);
  EXPECT_FALSE(head_start.IsOver(start + Seconds(1)));
  EXPECT_TRUE(head_start.IsOver(start + Seconds(2)));
  head_start.OnLeaderSent(start + Seconds(1));
  EXPECT_FALSE(head_start.IsOver(start + Seconds(1)));
  EXPECT_TRUE(head_start.IsOver(start + Millis(1100)));
}

}  // namespace
}  // namespace fanmill::pipeline
