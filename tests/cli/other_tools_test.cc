// fanmill run with the options of xargs and GNU parallel.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "tests/cli/run_fixture.h"

namespace fanmill {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

TEST_F(Run, SaysHowToDoWhatOtherOptionsDoElsewhere) {
  const std::vector<std::pair<std::vector<std::string>, std::string>> all = {
      {{"-L1", "echo"}, "unknown option -L1; each line is a task"},
      {{"-e", "END", "cat"}, "unknown option -e; use: sed '/^END$/,$d' list"},
      {{"-n0", "echo"}, "use -I{} to run COMMAND without the value"},
      {{"--round-robin", "wc"}, "unknown option --round-robin; --pipe starts one task for each"},
      {{"--maxargs=2", "echo"}, "unknown option --maxargs=2; did you mean --max-args?"},
      {{"--shard=1", "wc"}, "unknown option --shard=1; --pipe starts one task for each"},
      {{"-d,", "echo"}, "unknown option -d,; each line is a value; use: tr , '\\n' |"},
      {{"--frobnicate", "echo"}, "unknown option --frobnicate; see fanmill run --help"}};
  for (const auto& [words, said] : all) {
    const Finished run = Of(words, "a\n");
    EXPECT_EQ(run.exit_code, 2) << words[0];
    EXPECT_THAT(run.err, HasSubstr(said));
  }
}

TEST_F(Run, TakesNamesOfOtherToolsForItsOwnOptions) {
  const Finished run = Of({"-k", "-r", "--jobs", "50%", "-N2", "echo"}, "a\nb\nc\n");
  EXPECT_EQ(run.exit_code, 0) << run.err;
  EXPECT_EQ(run.out, "a b\nc\n");
  EXPECT_THAT(Of({"--bar", "--jobs=+1", "echo"}, "a\n").err, StartsWith("fanmill: 1 task in"));
  const std::string log = folder_ + "/log";
  EXPECT_EQ(Of({"--gnu", "--no-notice", "--will-cite", "--jl", log, "echo"}, "a\n").out, "a\n");
  EXPECT_TRUE(Exists("log"));
  const Finished twice = Of({"-j1", "--jobs", "2", "echo"}, "a\n");
  EXPECT_THAT(twice.err, HasSubstr("--slots is given more than once"));
}

TEST_F(Run, RefusesWordsThatMeanSomethingElseToXargs) {
  for (const std::string option : {"-n1", "-r"}) {
    const Finished each = Of({option}, "touch " + folder_ + "/made\n");
    EXPECT_EQ(each.exit_code, 2);
    EXPECT_THAT(each.err, HasSubstr(option.substr(0, 2) + " needs COMMAND"));
    EXPECT_FALSE(Exists("made"));
  }
  const Finished apart = Of({"--replace", "echo", "touch", "f{}"}, "x\n");
  EXPECT_EQ(apart.exit_code, 2);
  EXPECT_THAT(apart.err, HasSubstr("--replace 'echo': COMMAND does not contain this placeholder"));
  EXPECT_EQ(Of({"--replace", "@", "echo", "f@"}, "x\n").out, "fx\n");
  const Finished table = Of({"--results", folder_ + "/my.csv", "echo"}, "x\n");
  EXPECT_EQ(table.exit_code, 2);
  EXPECT_THAT(table.err, HasSubstr("use --output jsonl > FILE"));
}

}  // namespace
}  // namespace fanmill
