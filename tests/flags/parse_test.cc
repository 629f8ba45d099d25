// The parser's results and texts, which are the same with every version of CLI11.
#include "lib/flags/parse.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <string>
#include <vector>

#include "lib/flags/help.h"

namespace fanmill {
namespace {

using ::testing::ElementsAre;
using ::testing::StartsWith;

class Parser : public ::testing::Test {
 protected:
  Parser() {
    AddHelp(app_);
    AddVersionFlag(app_);
    app_.AddOption("--key", key_);
    go_ = app_.AddSubcommand("go", "Go.");
    go_->AddOption("PLACE", places_)->Required();
    Option* slots = go_->AddOption("-j,--slots", slots_)->Range(1, 9)->Variable("PARSER_SLOTS");
    go_->AddAlias("--jobs", *slots);
    Option* keep = go_->AddFlag("-k,--keep", keep_);
    go_->AddFlag("--tag", tag_)->Needs(keep);
    go_->AddOption("--env", env_)->Excludes(keep);
    app_.AddSubcommand("stay", "Stay.");
  }
  ~Parser() override { unsetenv("PARSER_SLOTS"); }

  std::string ErrorOf(const std::vector<std::string>& words) { return Parse(app_, words).error; }

  CommandSpec app_{"test", "Test."};
  CommandSpec* go_ = nullptr;
  std::string key_;
  std::vector<std::string> places_;
  std::vector<std::string> env_;
  uint32_t slots_ = 1;
  bool keep_ = false;
  bool tag_ = false;
};

TEST_F(Parser, WritesTheValuesToTheirTargets) {
  const Parsed parsed = Parse(app_, {"go", "a", "-kj3", "stay", "--key=x", "-k"});
  EXPECT_EQ(parsed.error, "");
  EXPECT_EQ(parsed.reply, "");
  EXPECT_EQ(parsed.chosen, go_);
  EXPECT_THAT(places_, ElementsAre("a", "stay"));
  EXPECT_EQ(slots_, 3);
  EXPECT_EQ(key_, "x");
  EXPECT_TRUE(keep_);
  EXPECT_FALSE(tag_);
}

TEST_F(Parser, GivesARepeatableOptionOneWordEachTimeAndLeavesItWhole) {
  EXPECT_EQ(ErrorOf({"go", "--env", "[a,b]", "here", "--env", "{}", "--env", ""}), "");
  EXPECT_THAT(env_, ElementsAre("[a,b]", "{}", ""));
  EXPECT_THAT(places_, ElementsAre("here"));
}

TEST_F(Parser, CountsAnAliasAsItsOption) {
  EXPECT_EQ(ErrorOf({"go", "a", "--jobs", "4"}), "");
  EXPECT_EQ(slots_, 4);
  EXPECT_TRUE(go_->FindOption("-j")->is_given);
  EXPECT_EQ(ErrorOf({"go", "a", "--jobs", "4", "-j5"}), "--slots is given more than once");
}

TEST_F(Parser, ChecksAVariableUnlessTheOptionIsTyped) {
  setenv("PARSER_SLOTS", "7", 1);
  EXPECT_EQ(ErrorOf({"go", "a"}), "");
  EXPECT_EQ(slots_, 7);
  setenv("PARSER_SLOTS", "many", 1);
  EXPECT_EQ(ErrorOf({"go", "a"}), "--slots: 'many' is not a number from 1 to 9");
  EXPECT_EQ(ErrorOf({"go", "a", "-j2"}), "");
  EXPECT_EQ(slots_, 2);
}

TEST_F(Parser, NamesEachKindOfMistake) {
  EXPECT_EQ(ErrorOf({"--key", "x"}), "COMMAND is missing");
  EXPECT_EQ(ErrorOf({"og", "--help"}), "unknown command 'og'");
  EXPECT_EQ(ErrorOf({"go"}), "PLACE is missing");
  EXPECT_EQ(ErrorOf({"go", "a", "-j"}), "--slots needs a value");
  EXPECT_EQ(ErrorOf({"go", "a", "--keep=no"}), "--keep takes no value");
  EXPECT_EQ(ErrorOf({"go", "a", "--tag"}), "--tag requires --keep");
  EXPECT_EQ(ErrorOf({"go", "a", "--env", "x", "-k"}), "--keep cannot be combined with --env");
  EXPECT_EQ(ErrorOf({"go", "a", "--kep"}), "unknown option --kep");
  EXPECT_EQ(ErrorOf({"stay", "here", "now"}), "unexpected argument: here now");
}

TEST_F(Parser, RepliesAlthoughARequiredArgumentIsMissing) {
  EXPECT_THAT(Parse(app_, {"go", "--help"}).reply, StartsWith("Usage: test go "));
  EXPECT_THAT(Parse(app_, {"-h", "go"}).reply, StartsWith("Usage: test go "));
  EXPECT_THAT(Parse(app_, {"--help"}).reply, StartsWith("Usage: test COMMAND "));
  EXPECT_THAT(Parse(app_, {"go", "--version"}).reply, StartsWith("test 0."));
}

}  // namespace
}  // namespace fanmill
