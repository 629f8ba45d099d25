#include <gtest/gtest.h>

#include "cli/local/run_options.h"

namespace fanmill::cli {
namespace {

TEST(SlotCount, IsANumberOrSaidByTheCpus) {
  EXPECT_EQ(ParseSlotCount("3", 8), 3u);
  EXPECT_EQ(ParseSlotCount("+1", 8), 9u);
  EXPECT_EQ(ParseSlotCount("+0", 8), 8u);
  EXPECT_EQ(ParseSlotCount("-1", 8), 7u);
  EXPECT_EQ(ParseSlotCount("50%", 8), 4u);
  EXPECT_EQ(ParseSlotCount("150%", 8), 12u);
}

TEST(SlotCount, IsAtLeastOneWhateverTheCpusAre) {
  EXPECT_EQ(ParseSlotCount("-9", 8), 1u);
  EXPECT_EQ(ParseSlotCount("10%", 2), 1u);
}

TEST(SlotCount, IsNothingElse) {
  for (const char* text :
       {"", "0", "+", "-", "%", "x", "+-1", "+50%", "1.5", " 1", "4097", "+4096", "99999999999"}) {
    EXPECT_EQ(ParseSlotCount(text, 8), std::nullopt) << text;
  }
}

}  // namespace
}  // namespace fanmill::cli
