#include "lib/flags/help.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "lib/flags/option_text.h"
#include "lib/flags/text_blocks.h"

namespace fanmill {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

TEST(Help, IsLaidOutFromTheDefinitions) {
  CommandSpec app("test", "Does it.\n\nWith\nmore.");
  AddHelp(app);
  app.footer = "  test -n 1\n\nA list:\n  {}  the value\n\nExit codes: 0 ok.";
  uint32_t number = 3;
  bool both = false;
  std::string file;
  app.AddOption("FILE", file, "where")->Required();
  app.option_group = kOutputOptions;
  auto* other = app.AddFlag("--other-way-of-doing-it", both, "how");
  app.option_group = kInputOptions;
  app.AddOption("-n,--number", number, "how many")
      ->Range(1, 9)
      ->ValueName("N")
      ->ShowDefault()
      ->Excludes(other);
  EXPECT_EQ(HelpOf(app), R"(Usage: test [OPTIONS] FILE

Does it.

With more.

Arguments:
  FILE                      where

Input:
  -n, --number N            how many (default: 3)

Output:
      --other-way-of-doing-it
                            how

General:
  -h                        show a short help
      --help                show the complete help

Examples:
  test -n 1

A list:
  {}  the value

Exit codes: 0 ok.
)");
}

TEST(Help, ListsTheClusterOptionsOfItsParentWhereTheyAreUsed) {
  CommandSpec app("test", "Test.");
  AddHelp(app);
  std::string key;
  app.option_group = kClusterOptions;
  app.AddOption("--key", key, "the key");
  app.option_group = kGeneralOptions;
  CommandSpec* alone = app.AddSubcommand("alone", "Alone.");
  app.lists_cluster_options = true;
  app.heading = "Together";
  CommandSpec* together = app.AddSubcommand("together", "Together.\n\nNot alone.");
  EXPECT_THAT(HelpOf(*alone), Not(HasSubstr("--key")));
  EXPECT_THAT(HelpOf(*together), HasSubstr("\nCluster:\n      --key"));
  EXPECT_THAT(HelpOf(app), HasSubstr("\nTogether:\n  together    Together\n"));
}

TEST(WrapText, BreaksBetweenWordsAlone) {
  EXPECT_THAT(WrapText("one two  three", 7), ElementsAre("one two", "three"));
  EXPECT_THAT(WrapText("a /much/too/long b", 5), ElementsAre("a", "/much/too/long", "b"));
  EXPECT_THAT(WrapText("", 5), ElementsAre());
}

}  // namespace
}  // namespace fanmill
