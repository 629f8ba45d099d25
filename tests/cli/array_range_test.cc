#include "batch/input/array_range.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace fanmill::cli {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

std::vector<int64_t> NumbersOfArray(const std::string& text) {
  ArrayNumbers numbers(ParseArray(text).value());
  std::vector<int64_t> all;
  while (const std::optional<int64_t> number = numbers.Next()) all.push_back(*number);
  return all;
}

TEST(ArrayRange, TakesAListOfNumbersAndRanges) {
  EXPECT_THAT(NumbersOfArray("7"), ElementsAre(7));
  EXPECT_THAT(NumbersOfArray("2,7,20-22,30-39:4"), ElementsAre(2, 7, 20, 21, 22, 30, 34, 38));
  EXPECT_THAT(NumbersOfArray("9223372036854775807,0"), ElementsAre(0, INT64_MAX));
}

TEST(ArrayRange, SortsAListAndRepeatsNoNumber) {
  EXPECT_THAT(NumbersOfArray("9,0-6:2,0-9:3,4,4"), ElementsAre(0, 2, 3, 4, 6, 9));
}

TEST(ArrayRange, NamesTheWrongPartOfAListAndTheReplacementOfSlurmsLimit) {
  EXPECT_THAT(ParseArray("1,9-3").status().message(), HasSubstr("'9-3' is empty"));
  EXPECT_THAT(ParseArray("%4").status().message(), HasSubstr("invalid --array '%4'"));
  EXPECT_THAT(ParseArray("1-1099511627776,0").status().message(), HasSubstr("at most"));
}

TEST(ArrayRange, CountsFromTheFirstToTheLast) {
  const auto range = ParseArray("1-1000000");
  ASSERT_TRUE(range.ok());
  EXPECT_EQ(range->at(0).first, 1);
  EXPECT_EQ(range->at(0).step, 1);
  EXPECT_EQ(range->at(0).count, 1'000'000u);
}

TEST(ArrayRange, StopsAtTheLastStepThatIsNotAboveTheEnd) {
  const auto range = ParseArray("0-100:30");
  ASSERT_TRUE(range.ok());
  EXPECT_EQ(range->at(0).first, 0);
  EXPECT_EQ(range->at(0).step, 30);
  EXPECT_EQ(range->at(0).count, 4u);  // 0, 30, 60, 90
}

TEST(ArrayRange, MayHaveOneNumber) {
  const auto range = ParseArray("7-7");
  ASSERT_TRUE(range.ok());
  EXPECT_EQ(range->at(0).count, 1u);
}

TEST(ArrayRange, RefusesWhatIsNoRangeAndShowsOne) {
  for (const char* text :
       {"", "7:2", "1-", "-5", "1--5", "a-b", "1-10:", "1-10:x", "1-10 ", " 1-10", "1-10:2:3",
        "1,,3", "1,", ",1", "1, 2", "+1-5", "1-99999999999999999999"}) {
    const auto range = ParseArray(text);
    ASSERT_FALSE(range.ok()) << text;
    EXPECT_THAT(range.status().message(), HasSubstr("such as 1-1000")) << text;
  }
}

TEST(ArrayRange, SaysWhyARangeIsEmptyOrEndless) {
  EXPECT_THAT(ParseArray("10-1").status().message(),
              HasSubstr("first number is greater than the last"));
  EXPECT_THAT(ParseArray("1-10:0").status().message(), HasSubstr("STEP must be at least 1"));
}

TEST(ArrayRange, EndsAtTheMostTasksThatABatchMayHave) {
  EXPECT_TRUE(ParseArray("1-1099511627776").ok());
  const auto above = ParseArray("0-1099511627776");
  ASSERT_FALSE(above.ok());
  EXPECT_THAT(above.status().message(), HasSubstr("at most 1099511627776"));
  EXPECT_FALSE(ParseArray("0-9223372036854775807").ok());
}

}  // namespace
}  // namespace fanmill::cli
