// What the options of all programs have in common: decimal numbers, names, advice.
#include "lib/flags/checks.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "lib/core/limits.h"
#include "lib/flags/option_text.h"
#include "lib/flags/parse.h"

namespace fanmill {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

TEST(Number, IsDecimalWithZerosInFrontToo) {
  CommandSpec app{"test", ""};
  uint32_t number = 1;
  app.AddOption("N", number)->Range(0, 100);
  std::vector<uint32_t> numbers;
  for (const char* text : {"010", "08", "0", "100"}) {
    EXPECT_EQ(Parse(app, {text}).error, "");
    numbers.push_back(number);
  }
  EXPECT_THAT(numbers, ElementsAre(10, 8, 0, 100));
  for (const char* wrong : {"0x10", "101", "-1", "1.5", "x", "99999999999999999999"}) {
    EXPECT_THAT(Parse(app, {wrong}).error, HasSubstr("is not a number from 0 to 100")) << wrong;
  }
}

TEST(Name, IsUtf8BecauseMessagesCarryIt) {
  EXPECT_EQ(FitsName("caf\xc3\xa9"), "");
  EXPECT_EQ(FitsName("caf\xe9"), "the name 'caf\\xe9' is not UTF-8 text");
  EXPECT_EQ(FitsName(std::string(kNameBytesMax, 'x')), "");
  EXPECT_THAT(FitsName(std::string(kNameBytesMax + 1, 'x')), HasSubstr("at most 255 bytes"));
}

TEST(UnknownOption, MayBeTheBeginningOfOneOrLackItsHyphens) {
  CommandSpec app("test", "");
  bool flag = false;
  for (const char* name : {"--keep-order", "--retry-on", "--retry-delay"}) app.AddFlag(name, flag);
  EXPECT_EQ(SimilarOption(app, "--keep"), "--keep-order");
  EXPECT_EQ(SimilarOption(app, "--keeporder=yes"), "--keep-order");
  EXPECT_EQ(SimilarOption(app, "--retry"), "") << "there are two";
  EXPECT_EQ(SimilarOption(app, "-k"), "");
  EXPECT_EQ(WhatToDo(app, "--keep"), "did you mean --keep-order?");
  EXPECT_EQ(WhatToDo(app, "--frobnicate"), "see test --help");
}

}  // namespace
}  // namespace fanmill
