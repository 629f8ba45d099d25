#include "lib/os/process.h"

#include <gtest/gtest.h>
#include <sched.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <latch>
#include <string>
#include <system_error>
#include <thread>
#include <vector>

#include "lib/daemon/flags.h"
#include "lib/os/last_words.h"
#include "tests/os/namespaces.h"

namespace fanmill {
namespace {

TEST(ExitWatchdog, EndsAProcessWhoseClosingHangs) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT(
      {
        const ExitWatchdog watchdog(7, Millis(1));
        WaitFor(Seconds(60));
      },
      testing::ExitedWithCode(7), "the sockets did not close in time");
}

TEST(ExitWatchdog, LetsAProcessGoThatClosesInTime) {
  EXPECT_EXIT(
      {
        { const ExitWatchdog watchdog(7, Seconds(60)); }
        std::exit(3);
      },
      testing::ExitedWithCode(3), "");
}

TEST(LastWords, SayThatThereIsNoRoomForAnotherThread) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  const auto refused = [] {
    throw std::system_error(std::make_error_code(std::errc::resource_unavailable_try_again));
  };
  EXPECT_EXIT((PrepareLastWords(5), std::thread(refused).join()), testing::ExitedWithCode(5),
              "ulimit -u");
}

// A worker's main thread may just begin when the one that watches its guardian has a death to tell.
TEST(Logging, MayBeStartedByManyThreadsAtOnce) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT(
      {
        for (int round = 0; round < 100; ++round) {
          CommonFlags flags;
          flags.program = "round-" + std::to_string(round);
          std::latch begin(4);
          std::vector<std::jthread> threads;
          for (int i = 0; i < 4; ++i) {
            threads.emplace_back([&] {
              begin.arrive_and_wait();
              StartLogging(flags);
            });
          }
        }
        std::exit(0);
      },
      testing::ExitedWithCode(0), "");
}

TEST(HostName, IsUtf8BecauseMessagesCarryIt) {
  if (!MayMakeNamespaces()) GTEST_SKIP() << kNoNamespaces;
  EXPECT_EXIT(
      {
        const int own_name = CLONE_NEWUTS | (geteuid() == 0 ? 0 : CLONE_NEWUSER);
        const bool is_set = unshare(own_name) == 0 && sethostname("caf\xe9", 4) == 0;
        std::exit(is_set && HostName() == "caf\\xe9" ? 0 : 1);
      },
      testing::ExitedWithCode(0), "");
}

TEST(Process, TellsErrorsAsTheyStandInsideASentence) {
  EXPECT_EQ(ErrorText(EADDRINUSE), "address already in use");
  EXPECT_EQ(ErrorText(ENOSPC), "no space left on device");
}

}  // namespace
}  // namespace fanmill
