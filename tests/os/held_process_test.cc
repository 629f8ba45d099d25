// Signals to other processes, and the detection of their end.
#include "lib/os/held_process.h"

#include <gtest/gtest.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <thread>

#include "lib/os/process_stat.h"

namespace fanmill {
namespace {

pid_t ForkIdleChild(bool ends_main_thread = false) {
  const pid_t pid = fork();
  if (pid != 0) return pid;
  const auto idle = [] {
    while (true) pause();
  };
  if (ends_main_thread) {
    std::thread(idle).detach();
    syscall(SYS_exit, 0);
  }
  idle();
  return 0;
}

void AwaitZombie(pid_t pid) {
  siginfo_t dead{};
  ASSERT_EQ(waitid(P_PID, static_cast<id_t>(pid), &dead, WEXITED | WNOWAIT), 0);
}

TEST(HeldProcess, TakesNoStrangerThatHasThePidByNow) {
  const uint64_t began = StatOf(getpid()).began;
  EXPECT_TRUE(HeldProcess::IfBegan(getpid(), began).has_value());
  EXPECT_FALSE(HeldProcess::IfBegan(getpid(), began - 1).has_value());
  EXPECT_FALSE(HeldProcess::IfBegan(0, 0).has_value()) << "there is none yet";
  EXPECT_TRUE(HeldProcess::IfChildOf(getpid(), getppid()).has_value());
  EXPECT_FALSE(HeldProcess::IfChildOf(getpid(), getppid() + 1).has_value());
}

TEST(HeldProcess, HasEndedBeforeAndAfterItIsReaped) {
  const pid_t pid = ForkIdleChild();
  const HeldProcess child = HeldProcess::IfChildOf(pid, getpid()).value();
  EXPECT_FALSE(child.HasEnded());
  child.Signal(SIGKILL);
  AwaitZombie(pid);
  EXPECT_TRUE(child.HasEnded());
  waitpid(pid, nullptr, 0);
  EXPECT_TRUE(child.HasEnded());
}

TEST(HeldProcess, LivesUntilItsLastThreadExits) {
  const pid_t pid = ForkIdleChild(true);
  while (!StatOf(pid).IsDead()) std::this_thread::yield();
  const HeldProcess child = HeldProcess::IfChildOf(pid, getpid()).value();
  EXPECT_FALSE(child.HasEnded());
  child.Signal(SIGKILL);
  AwaitZombie(pid);
  EXPECT_TRUE(child.HasEnded());
  waitpid(pid, nullptr, 0);
}

TEST(HeldProcess, LivesWhileTheCallerHasNoFreeDescriptor) {
  const HeldProcess self = HeldProcess::IfChildOf(getpid(), getppid()).value();
  rlimit before = {};
  ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &before), 0);
  const rlimit none = {0, before.rlim_max};
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &none), 0);
  const bool has_ended = self.HasEnded();
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &before), 0);
  EXPECT_FALSE(has_ended);
}

}  // namespace
}  // namespace fanmill
