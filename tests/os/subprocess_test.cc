// Tests how Fanmill runs the programs that it needs itself.
#include "lib/os/subprocess.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <csignal>

#include "tests/os/temp_dir.h"

namespace fanmill {
namespace {

constexpr Duration kAmpleTime = Seconds(120);

std::string WhyCallFails(const ProgramCall& call, Duration time_limit = kAmpleTime) {
  return std::string(RunProgram(call, time_limit).status().message());
}

TEST(RunProgram, PassesArgumentsInputDirectoryAndVariables) {
  const TempDir dir;
  WriteFile(dir / "file", "b");
  ProgramCall call{{"sh", "-c", "cat - file; echo \"$0$X\" >&2; exit 3", "$(a) '*"},
                   "a",
                   dir / "file",
                   dir / "."};
  call.variables.emplace_back("X=x");
  const ProgramResult result = RunProgram(call, kAmpleTime).value();
  EXPECT_EQ(result.code, 3);
  EXPECT_EQ(result.output, "abb");
  EXPECT_EQ(result.errors, "$(a) '*x\n");
}

TEST(RunProgram, TakesLargeInputAndOutputUpToItsLimit) {
  const std::string most(kSubprocessOutputBytesMax, 'x');
  EXPECT_TRUE(RunProgram({{"cat"}, most}, kAmpleTime).value().output == most);
  EXPECT_EQ(RunProgram({{"true"}, most}, kAmpleTime).value().code, 0);
  EXPECT_EQ(WhyCallFails({{"cat"}, most + "x"}), "cat wrote more than 16 MiB");
  EXPECT_EQ(WhyCallFails({{"sh", "-c", "yes >&2"}}), "sh wrote more than 16 MiB");
}

TEST(RunProgram, DoesNotWaitForAProcessThatKeepsTheOutputOpen) {
  const auto result = RunProgram({{"sh", "-c", "sleep 600 & echo $!"}}, kAmpleTime);
  EXPECT_EQ(kill(std::stoi(result.value().output), SIGKILL), 0);
}

TEST(RunProgram, KillsTheProcessGroupAtTheTimeLimit) {
  int ends[2];
  ASSERT_EQ(pipe(ends), 0);  // Each process inherits it.
  EXPECT_EQ(WhyCallFails({{"sh", "-c", "trap '' TERM; sleep 6000 & wait"}}, Millis(100)),
            "sh did not end within 100ms");
  close(ends[1]);
  char byte = 0;
  EXPECT_EQ(read(FileDescriptor(ends[0]).get(), &byte, 1), 0);
}

TEST(RunProgram, ReportsAMissingProgram) {
  EXPECT_EQ(RunProgram({{"no-such-program"}}, kAmpleTime).value().code, kExitNotInPath);
  EXPECT_THAT(WhyCallFails({{"/no/program"}}), testing::StartsWith("cannot run /no/program: "));
}

TEST(RunProgram, ReportsASignalAlsoIfTheCallerIgnoresItsChildren) {
  std::signal(SIGCHLD, SIG_IGN);
  EXPECT_EQ(RunProgram({{"sh", "-c", "kill -9 $$"}}, kAmpleTime).value().code, 128 + SIGKILL);
}

}  // namespace
}  // namespace fanmill
