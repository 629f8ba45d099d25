// The executor measures the CPU time and the peak memory of each task.
#include <sys/mman.h>
#include <sys/resource.h>

#include <filesystem>
#include <string>

#include "lib/os/process_stat.h"
#include "tests/os/temp_dir.h"
#include "tests/process/executor_rig.h"
#include "worker/exec/usage_meter.h"

namespace fanmill {
namespace {

constexpr double kHeldKib = 200 << 10;

class UsageTest : public ::testing::Test {
 protected:
  // The script is Perl. `hold N` fills N MiB, and `stay` waits until its task is stopped.
  pb::Spec Perl(const std::string& script) {
    pb::Spec spec = ExecSpec({"perl", "-e", "eval $ENV{SCRIPT}; die $@ if $@"});
    spec.add_env(
        "SCRIPT=sub hold { $x = 'x'; $x x= $_[0] << 20 }"
        "sub stay { open F, \">ready$_[0]\"; sleep 1 while 1 }" +
        script);
    spec.set_cwd(folder_ / "");
    return spec;
  }
  // Returns the first process, once `count` processes stay.
  pid_t Start(const std::string& script, int count) {
    rig_.Run(0, 1, Perl(script));
    EXPECT_TRUE(WaitUntil([&] {
      const auto started = rig_.table.Started();
      return std::distance(std::filesystem::directory_iterator(folder_ / ""), {}) == count &&
             !started.empty() && started[0].pid > 0;
    }));
    return rig_.table.slot(0).Get().pid;
  }

  fanmill::TempDir folder_;
  Rig rig_;
};

TEST_F(UsageTest, ASmallTaskHasACpuTimeAndNeverTheWorkersPeak) {  // R160
  constexpr size_t kBytes = 64 << 20;
  for (const size_t bytes : {size_t{4096}, kBytes}) {
    const int flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE;
    munmap(mmap(nullptr, bytes, PROT_READ | PROT_WRITE, flags, -1, 0), bytes);
    rig_.RunOne(ExecSpec({"true"}));
    EXPECT_GT(rig_.told.back().ok_cpu, Duration{0});
    EXPECT_LT(rig_.told.back().ok_peak_kib, 4096u);
  }
}

TEST_F(UsageTest, CountsTheCpuTimeOfChildren) {  // R160
  const TaskOutcome outcome =
      rig_.RunOne(Perl("if (!fork) { 1 while (times)[0] + (times)[1] < 0.2; exit }"
                       "wait; print 1000000 * ((times)[2] + (times)[3])"));
  EXPECT_GE(outcome.cpu, Micros(std::stoll(outcome.out)));
  EXPECT_GE(outcome.cpu, Millis(190));
}

TEST_F(UsageTest, SeesAShortPeakAboveThatOfTheWorker) {  // R160
  rusage own{};
  getrusage(RUSAGE_SELF, &own);
  const long mib = own.ru_maxrss / 1024 + 100;
  const TaskOutcome outcome = rig_.RunOne(Perl("hold " + std::to_string(mib) + "; exit 3"));
  EXPECT_NEAR(outcome.peak_kib / 1024.0, mib, mib / 10.0);
}

TEST_F(UsageTest, AddsUpTheProcessesOfATask) {  // R160
  const pid_t pid = Start("fork; fork; hold 50; stay $$", 4);
  EXPECT_NEAR(SampleTree(pid).peak_kib, kHeldKib, kHeldKib / 10);
  EXPECT_EQ(SampleTree(pid, {Seconds(900), 1 << 30}).peak_kib, 1u << 30);
}

TEST_F(UsageTest, CountsSharedPagesOnce) {  // R160
  if (!std::filesystem::exists("/proc/self/smaps_rollup")) GTEST_SKIP() << "needs Linux 4.14";
  const pid_t pid = Start("hold 200; fork; fork; stay $$", 4);
  EXPECT_NEAR(SampleTree(pid).peak_kib, kHeldKib, kHeldKib / 10);
}

TEST_F(UsageTest, CountsNoMemoryForAChildBeforeItsExec) {  // R160
  // The child of posix_spawn blocks on the FIFO while it has the memory of its parent.
  pb::Spec spec = ExecSpec({"python3", "-c",
                            "import os; held = b'x' * (200 << 20); os.mkfifo('fifo'); "
                            "os.posix_spawn('/bin/true', ['true'], dict(), file_actions="
                            "[(os.POSIX_SPAWN_OPEN, 0, 'fifo', os.O_RDONLY, 0)])"});
  spec.set_cwd(folder_ / "");
  rig_.Run(0, 1, spec);
  pid_t pid = 0;
  ASSERT_TRUE(WaitUntil([&] {
    pid = rig_.table.slot(0).Get().pid;
    return pid > 0 && !Descendants(pid).empty() && StandsStill(pid) &&
           StatOf(Descendants(pid).at(0)).state == 'S';
  }));
  EXPECT_NEAR(SampleTree(pid).peak_kib, kHeldKib, kHeldKib / 10);
}

TEST_F(UsageTest, SamplesNoProcessOfAnotherParent) {  // R160
  EXPECT_EQ(SampleTree(getpid()).peak_kib, 0u);
  EXPECT_EQ(SampleTree(INT32_MAX).peak_kib, 0u);
}

TEST_F(UsageTest, SamplesSeeChildrenThatAreNeverWaitedFor) {  // R160
  const pid_t pid =
      Start("if (!fork) { hold 200; 1 while (times)[0] + (times)[1] < 0.2 } stay $$", 2);
  MemoryWatch watch;
  UsageMeter meter(1, watch);
  AttemptUsage usage;
  ASSERT_TRUE(WaitUntil([&] {
    meter.Begin(0, pid, Instant{});
    meter.SampleDue(meter.NextDeadline());
    usage = meter.End(0, {});
    return usage.peak_kib > 0;
  }));
  EXPECT_NEAR(usage.peak_kib, kHeldKib, kHeldKib / 10);
  EXPECT_GE(usage.cpu, Millis(190));
}

TEST_F(UsageTest, TheLimitIsCheckedBeforeTheSamplesThatWait) {  // R160, R166
  constexpr size_t kRequests = 50'000;                          // Each one walks through 400 MiB.
  Child child;
  child.pid = Start("hold 200; fork; stay $$", 2);
  child.group = getpgid(child.pid);
  MemoryWatch watch;
  for (size_t i = 0; i < kRequests; ++i) watch.Request({0, child.pid, Instant{}, {}});
  watch.Add(1, child, 1 << 20);
  ASSERT_TRUE(watch.Start());
  ASSERT_TRUE(WaitUntil([&] { return !watch.Take().empty(); }));
  const size_t replies = watch.TakeReplies().size();
  EXPECT_GT(replies, 0u);
  EXPECT_LT(replies, kRequests);
}

TEST_F(UsageTest, TheExecutorSamplesATaskThatRunsForSeconds) {  // R160
  const TaskOutcome outcome =
      rig_.RunOne(Perl("fork; fork; hold 50; sleep 3; 1 while wait > 0; exit 3"));
  EXPECT_NEAR(outcome.peak_kib, kHeldKib, kHeldKib / 10);
}

TEST(UsageMeter, WantsNoCallWhileNoTaskRuns) {  // R160
  MemoryWatch watch;
  UsageMeter meter(2, watch);
  EXPECT_EQ(meter.NextDeadline(), kNever);
  meter.Begin(1, INT32_MAX, Instant{});
  EXPECT_EQ(meter.NextDeadline(), Instant{Seconds(1)});
  const AttemptUsage usage = meter.End(1, {});
  EXPECT_EQ(usage.cpu, Micros(1)) << "0 would mean that it is not known";
  EXPECT_EQ(usage.peak_kib, 0u);
  meter.SampleDue(meter.NextDeadline());
  EXPECT_EQ(meter.NextDeadline(), kNever);
}

TEST(UsageMeter, TakesAThousandSamplesASecondAtMost) {  // R160
  MemoryWatch watch;
  UsageMeter meter(kSlotsPerWorkerMax, watch);
  for (uint32_t slot = 0; slot < kSlotsPerWorkerMax; ++slot)
    meter.Begin(slot, INT32_MAX, Instant{});
  meter.SampleDue(Instant{Seconds(1)});
  EXPECT_EQ(meter.NextDeadline(), Instant{Seconds(1) + Millis(kSlotsPerWorkerMax)});
}

}  // namespace
}  // namespace fanmill
