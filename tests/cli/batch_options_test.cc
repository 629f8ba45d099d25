#include "batch/options/batch_options.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>

#include "lib/core/printable.h"
#include "lib/core/retry_on.h"
#include "tests/os/temp_dir.h"

namespace fanmill::cli {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

BatchOptions Echo() {
  BatchOptions options;
  options.command = {"echo", "{}"};
  return options;
}

std::string ErrorOf(const BatchOptions& options) {
  return std::string(options.ToSpec().status().message());
}

TEST(BatchOptions, BecomeTheSpec) {
  BatchOptions options = Echo();
  options.terms["--retries"] = {"2"};
  options.terms["--min-workers"] = {"3"};
  options.terms["--hold"] = {};
  options.terms["--timeout"] = {"10m"};
  options.terms["--start-timeout"] = {"1.5s"};
  options.terms["--expect"] = {"50ms"};
  options.terms["--grace"] = {"1s"};
  options.terms["--cwd"] = {"/tmp/../usr"};
  options.terms["--env"] = {"NAME=a b=c"};
  options.terms["--name"] = {"nightly"};
  const auto spec = options.ToSpec();
  ASSERT_TRUE(spec.ok()) << spec.status();
  EXPECT_EQ(spec->handler(), "exec");
  EXPECT_THAT(spec->argv(), ElementsAre("echo", "{}"));
  EXPECT_EQ(spec->retries(), 2u);
  EXPECT_EQ(spec->min_workers(), 3u);
  EXPECT_TRUE(spec->hold());
  EXPECT_EQ(Micros(spec->timeout_us()), Seconds(600));
  EXPECT_EQ(Micros(spec->start_timeout_us()), Millis(1500));
  EXPECT_EQ(Micros(spec->expected_us()), Millis(50));
  EXPECT_EQ(Micros(spec->grace_us()), Seconds(1));
  EXPECT_EQ(spec->cwd(), "/usr");
  EXPECT_THAT(spec->env(), ElementsAre("NAME=a b=c"));
  EXPECT_EQ(spec->name(), "nightly");
}

TEST(BatchOptions, TryAgainWhatIsWorthItAfterAWhile) {
  BatchOptions options = Echo();
  const auto usual = options.ToSpec();
  ASSERT_TRUE(usual.ok());
  EXPECT_TRUE(RetryOn::Of(*usual).any);
  EXPECT_EQ(Micros(usual->retry_delay_us()), Millis(100));
  EXPECT_EQ(Micros(usual->retry_delay_max_us()), Seconds(10));
  options.terms["--retry-on"] = {"75,timeout"};
  options.terms["--retry-delay"] = {"2s"};
  const auto spec = options.ToSpec();
  ASSERT_TRUE(spec.ok());
  const RetryOn on = RetryOn::Of(*spec);
  EXPECT_TRUE(on.Covers(pb::FAILED, 75) && on.Covers(pb::TIMED_OUT, 0));
  EXPECT_FALSE(on.Covers(pb::FAILED, 1) || on.Covers(pb::SIGNALLED, 9) ||
               on.Covers(pb::NOT_STARTED, 0));
  EXPECT_EQ(Micros(spec->retry_delay_us()), Seconds(2));
  EXPECT_EQ(Micros(spec->retry_delay_max_us()), Seconds(2)) << "the same each time";
  options.terms["--retry-delay"] = {"0"};
  EXPECT_EQ(Micros(options.ToSpec()->retry_delay_us()), Duration{0});
}

TEST(BatchOptions, SayWhatIsWrongWithARetryWithAnExample) {
  BatchOptions options = Echo();
  options.terms["--retry-on"] = {"75,soon"};
  EXPECT_THAT(ErrorOf(options), HasSubstr("--retry-on '75,soon': unknown failure 'soon'"));
  EXPECT_THAT(ErrorOf(options), HasSubstr("such as 75,100-110,timeout,signal:9"));
  options = Echo();
  for (const char* wrong : {"soon", "1s,", ",1s", "1s,2s,3s", "-1s"}) {
    options.terms["--retry-delay"] = {wrong};
    EXPECT_THAT(ErrorOf(options), HasSubstr("or 100ms,10s to double the wait")) << wrong;
  }
  options.terms["--retry-delay"] = {"10s,1s"};
  EXPECT_THAT(ErrorOf(options), HasSubstr("the longest delay must come last"));
}

TEST(BatchOptions, RunTasksWhereTheSubmitterIsUnderTheNameOfTheProgram) {
  const auto spec = Echo().ToSpec();
  ASSERT_TRUE(spec.ok());
  EXPECT_TRUE(std::filesystem::equivalent(spec->cwd(), std::filesystem::current_path()));
  EXPECT_EQ(spec->name(), "echo");
  EXPECT_EQ(spec->timeout_us(), 0u);
  EXPECT_EQ(spec->expected_us(), 0u);
}

TEST(BatchOptions, PassVariablesOnByName) {
  setenv("FANMILL_TEST_VARIABLE", "its value", 1);
  BatchOptions options = Echo();
  options.terms["--env"] = {"FANMILL_TEST_VARIABLE"};
  const auto spec = options.ToSpec();
  ASSERT_TRUE(spec.ok());
  EXPECT_THAT(spec->env(), ElementsAre("FANMILL_TEST_VARIABLE=its value"));
  unsetenv("FANMILL_TEST_VARIABLE");
  EXPECT_THAT(ErrorOf(options), HasSubstr("the variable is not set"));
}

TEST(BatchOptions, NameTheOptionThatIsNoDuration) {
  BatchOptions options = Echo();
  options.terms["--timeout"] = {"soon"};
  EXPECT_THAT(ErrorOf(options),
              HasSubstr("--timeout 'soon' is not a duration (expected a value such as 50ms"));
  options = Echo();
  options.terms["--grace"] = {"-1s"};
  EXPECT_THAT(ErrorOf(options), HasSubstr("--grace '-1s'"));
}

TEST(BatchOptions, NeedACommandThatIsOne) {
  BatchOptions options;
  options.command = {"", "x"};
  EXPECT_THAT(ErrorOf(options), HasSubstr("starts with an empty word"));
  options.command = {};
  options.array = "1-3";
  EXPECT_THAT(ErrorOf(options),
              HasSubstr("COMMAND is missing: the numbers of --array cannot be commands"));
}

TEST(BatchOptions, NameABatchInUtf8WhateverItsCommandIs) {
  BatchOptions options;
  options.command = {"/bin/\xff" + std::string(50, 'x') + "\xc3\xbc\xc3\xbc\xc3\xbc\xc3\xbc"};
  const auto spec = options.ToSpec();
  ASSERT_TRUE(spec.ok());
  EXPECT_TRUE(IsUtf8(spec->name())) << spec->name();
}

TEST(BatchOptions, SuggestAShellForACommandInOneWord) {
  BatchOptions options;
  options.command = {"echo hello {}"};
  EXPECT_THAT(ErrorOf(options), HasSubstr("add --shell"));
  options.shell = true;
  EXPECT_TRUE(options.ToSpec().ok());
  options.command = {"echo", "hello"};
  EXPECT_THAT(ErrorOf(options), HasSubstr("put it in quotes"));
}

TEST(BatchOptions, TakeAProgramWithASpaceInItsNameWhenItIsThere) {
  const TempDir folder;
  const std::string path = folder / "a program";
  WriteFile(path, "");
  BatchOptions options;
  options.command = {path};
  EXPECT_TRUE(options.ToSpec().ok());
  std::filesystem::remove(path);
  EXPECT_FALSE(options.ToSpec().ok());
}

TEST(BatchOptions, RefuseAHandlerThatNobodyKnowsAndACommandForThoseWithoutOne) {
  BatchOptions options = Echo();
  options.handler = "python a.py";
  EXPECT_THAT(ErrorOf(options), HasSubstr("--handler 'python a.py': a name has 1 to 64 letters"));
  options.handler = "noop";
  EXPECT_THAT(ErrorOf(options), HasSubstr("--handler noop takes no COMMAND: remove 'echo'"));
  options.command.clear();
  EXPECT_TRUE(options.ToSpec().ok());
}

}  // namespace
}  // namespace fanmill::cli
