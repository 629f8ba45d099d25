// The tallies of the owners stay right when their table is full.
#include "worker/tally.h"

#include <gtest/gtest.h>

#include <string>

namespace fanmill::worker {
namespace {

TEST(OwnerTallies, ReplacesOnlyAnOwnerThatHoldsNoSlot) {  // R171
  const auto at = [](int64_t us) { return Instant{Micros(us)}; };
  OwnerTallies owners;
  for (size_t i = 0; i < OwnerTallies::kOwnersMax; ++i) {
    EXPECT_EQ(owners.Take(at(0), std::to_string(i), 2), i);
  }
  EXPECT_FALSE(owners.Take(at(5), "alice", 1).has_value());
  const OwnerTallies::Reading reading = owners.Read(at(10));
  owners.Release(at(20), 3, 2);
  EXPECT_EQ(owners.Take(at(30), "alice", 1), 3u);
  const auto totals = owners.Since(reading, at(40));
  EXPECT_EQ(totals.at("alice"), 10);
  EXPECT_EQ(totals.at("0"), 60);
  EXPECT_FALSE(totals.contains("3"));
}

}  // namespace
}  // namespace fanmill::worker
