// What is on record about a cluster's processes, and that a stranger is never taken for one of
// them.
#include "fleet/record/cluster_record.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <thread>

#include "fleet/launch/launch.h"
#include "fleet/record/record_machine.h"
#include "fleet/supervisor/supervisor_record.h"
#include "lib/os/process_stat.h"
#include "tests/os/temp_dir.h"

namespace fanmill::fleet {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

ClusterRecord OpenRecord(const std::string& state) {
  absl::StatusOr<ClusterRecord> record = ClusterRecord::Open(state);
  FANMILL_CHECK(record.ok(), record.status().ToString().c_str());
  return *std::move(record);
}

std::string WhyNot(const std::string& state) {
  return std::string(ClusterRecord::Open(state).status().message());
}

TEST(ClusterRecord, KnowsItsProcessesAfterItWasClosed) {
  const TempDir dir;
  const RecordedProcess self = RecordedProcess::Of(getpid(), "sink");
  EXPECT_TRUE(self.Runs());
  { ASSERT_TRUE(OpenRecord(dir / "s").Add(self).ok()); }
  ClusterRecord record = OpenRecord(dir / "s");
  ASSERT_THAT(record.Running(), SizeIs(1));
  EXPECT_EQ(record.Running()[0].Line(), self.Line());
  record.Clear();
  EXPECT_THAT(record.processes(), IsEmpty());
  EXPECT_FALSE(std::filesystem::exists(dir / "s/pids"));
}

// After kill -9, a thread that syncs the journal outlives the main thread in the same way.
pid_t StartWithoutMainThread() {
  const pid_t child = fork();
  if (child == 0) {
    std::thread(pause).detach();
    syscall(SYS_exit, 0);
  }
  while (!StatOf(child).IsDead()) std::this_thread::yield();
  return child;
}

TEST(ClusterRecord, KeepsAProcessUntilItsLastThreadHasEnded) {
  const TempDir dir;
  ClusterRecord record = OpenRecord(dir / "s");
  const pid_t sink = StartWithoutMainThread();
  EXPECT_TRUE(record.Add(RecordedProcess::Of(sink, "sink")).ok());
  EXPECT_THAT(record.Running(), SizeIs(1));
  LaunchHooks hooks;
  hooks.interrupted = [] { return false; };
  EXPECT_THAT(AwaitShutdown(record, hooks, Millis(1)).ToString(),
              HasSubstr("has not finished exiting"));
  kill(sink, SIGKILL);
  EXPECT_EQ(AwaitShutdown(record, hooks, Seconds(600)), absl::OkStatus());
  EXPECT_THAT(record.Running(), IsEmpty());
  waitpid(sink, nullptr, 0);
}

TEST(ClusterRecord, TakesNoStrangerForOneOfItsProcesses) {
  const TempDir dir;
  const RecordedProcess self = RecordedProcess::Of(getpid(), "sink");
  RecordedProcess earlier = self;
  --earlier.start;
  EXPECT_FALSE(earlier.Runs()) << "the pid was used again";
  earlier.Signal(SIGKILL);  // else this test would end here
  RecordedProcess before_reboot = self;
  ++before_reboot.boot;
  EXPECT_FALSE(before_reboot.Runs());
  std::filesystem::create_directories(dir / "s");
  // Lines of earlier versions name no boot.
  WriteFile(dir / "s/pids", "1 1 worker-9\nrubbish\n" + std::to_string(getpid()) + " " +
                                std::to_string(self.start) + " worker-1\n");
  ClusterRecord record = OpenRecord(dir / "s");
  EXPECT_THAT(record.processes(), SizeIs(2));
  EXPECT_THAT(record.Running(), SizeIs(1));
  ASSERT_TRUE(record.DropEnded().ok());
  EXPECT_THAT(record.processes(), SizeIs(1));
}

TEST(ClusterRecord, KnowsWorkersThatEndedWithARestartOfTheMachine) {
  const TempDir dir;
  std::filesystem::create_directories(dir / "s");
  WriteFile(dir / "s/pids", "1 1 worker-1 1\n1 1 worker-2\n");  // the second may have tasks left
  ASSERT_TRUE(OpenRecord(dir / "s").DropEnded().ok());
  ClusterRecord record = OpenRecord(dir / "s");
  EXPECT_THAT(record.EndedWorkers(), ElementsAre("worker-1"));
  ASSERT_TRUE(record.SetEndedWorkers({}).ok());
  EXPECT_THAT(record.EndedWorkers(), IsEmpty());
}

TEST(ClusterRecord, KeepsItsHosts) {
  const TempDir dir;
  std::filesystem::create_directories(dir / "s");
  WriteFile(dir / "s/hosts", "4711 1234 n0\n");  // as earlier versions of deploy/ssh.sh wrote it
  std::string id;
  {
    ClusterRecord record = OpenRecord(dir / "s");
    EXPECT_THAT(record.hosts(), IsEmpty());
    for (const Host& host : {Host{"n1"}, Host{"n2"}, Host{"n1", 8}}) {
      ASSERT_TRUE(record.PutHost(host).ok());
      ASSERT_TRUE(record.PutReachedHost(host).ok());
    }
    ASSERT_TRUE(record.DropHost("n2").ok());
    ASSERT_TRUE(record.SetSsh("ssh -F x").ok());
    id = record.Id().value();
    record.Clear();
  }
  EXPECT_EQ(ReadFile(dir / "s/hosts"), "n1 slots=8\n");
  EXPECT_EQ(ReadFile(dir / "s/reached_hosts"), "n1 slots=8\nn2\n");
  ClusterRecord record = OpenRecord(dir / "s");
  EXPECT_EQ(RecordedSsh(record.state()), "ssh -F x");
  EXPECT_EQ(record.Id().value(), id);
  ASSERT_THAT(record.hosts(), SizeIs(1));
  EXPECT_THAT(record.reached_hosts(), SizeIs(2));
  ASSERT_TRUE(record.DropHost("n1").ok());
  EXPECT_FALSE(std::filesystem::exists(dir / "s/hosts"));
}

TEST(ClusterRecord, IsOpenInOneProcessAtATime) {
  const TempDir dir;
  const ClusterRecord record = OpenRecord(dir / "s");
  EXPECT_THAT(WhyNot(dir / "s"), HasSubstr("another fanmill up or down is at work"));
}

TEST(ClusterRecord, OpensOnceTheOtherProcessHasClosedIt) {
  const TempDir dir;
  std::optional<ClusterRecord> other = OpenRecord(dir / "s");
  EXPECT_FALSE(ClusterRecord::Open(dir / "s", [] { return false; }).ok());
  const auto close_other = [&other] {
    other.reset();
    return true;
  };
  EXPECT_TRUE(ClusterRecord::Open(dir / "s", close_other).ok());
}

TEST(ClusterRecord, KeepsOneLineForAPartThatStartsAgain) {
  const TempDir dir;
  ClusterRecord record = OpenRecord(dir / "s");
  for (const pid_t pid : {1, 2}) ASSERT_TRUE(record.Add({pid, 5, "sink", 7}).ok());
  EXPECT_EQ(ReadFile(dir / "s/pids"), "2 5 sink 7\n");
}

TEST(ClusterRecord, BelongsToTheMachineThatHasClaimedIt) {
  const TempDir dir;
  std::filesystem::create_directories(dir / "s");
  WriteFile(dir / "s/machine", "another-login-node\n");
  EXPECT_THAT(WhyNot(dir / "s"), HasSubstr("another machine, another-login-node."));
  EXPECT_FALSE(ClaimMachine(dir / "s").ok());
  EXPECT_TRUE(ClusterRecord::Open(dir / "s", {}, ClusterRecord::Machine::kAny).ok());
  WriteFile(dir / "s/pids", RecordedProcess::Of(getpid(), "sink").Line() + "\n");
  EXPECT_TRUE(ClaimMachine(dir / "s").ok()) << "this machine has only got a new name";
  WriteFile(dir / "s/pids", "1 1 sink 1\n");
  EXPECT_EQ(WhyNot(dir / "s"), "") << "this machine has restarted";
  OpenRecord(dir / "s").Clear();
  EXPECT_FALSE(std::filesystem::exists(dir / "s/machine"));
}

TEST(ClusterRecord, EndsAHolderThatAllowsIt) {
  const TempDir dir;
  int ready[2];
  ASSERT_EQ(pipe(ready), 0);
  const pid_t holder = fork();
  if (holder == 0) {
    const ClusterRecord record = OpenRecord(dir / "s");
    record.AllowInterruption();
    close(ready[1]);
    pause();
    _exit(0);
  }
  close(ready[1]);
  char byte = 0;
  EXPECT_EQ(read(ready[0], &byte, 1), 0);
  close(ready[0]);
  EXPECT_TRUE(ClusterRecord::Open(dir / "s", [] { return true; }).ok());
  int status = 0;
  ASSERT_EQ(waitpid(holder, &status, 0), holder);
  EXPECT_EQ(WTERMSIG(status), SIGTERM);
}

TEST(ClusterRecord, KeepsTheNewestRestarts) {
  const TempDir dir;
  const ClusterRecord record = OpenRecord(dir / "s");
  ASSERT_TRUE(
      RecordRestarts(record, std::vector<Restart>(kRestartsKeptMax, {1, "sink", "x"})).ok());
  ASSERT_TRUE(RecordRestarts(record, {{2, "n1", "two\nlines here"}}).ok());
  const std::vector<Restart> restarts = RecordedRestarts(dir / "s");
  ASSERT_THAT(restarts, SizeIs(kRestartsKeptMax));
  EXPECT_EQ(restarts.back().reason, "two\\nlines here");
}

TEST(ClusterRecord, RefusesADirectoryThatOthersCanWriteTo) {
  const TempDir dir;
  std::filesystem::create_directories(dir / "s");
  chmod((dir / "s").c_str(), 0775);
  EXPECT_THAT(WhyNot(dir / "s"), HasSubstr("chmod go-w"));
  chmod((dir / "s").c_str(), 0755);
  EXPECT_EQ(WhyNot(dir / "s"), "");
  struct stat status = {};
  ASSERT_EQ(stat((dir / "s").c_str(), &status), 0);
  EXPECT_EQ(status.st_mode & 0777, 0755u) << "the mode of a directory that existed stays";
}

}  // namespace
}  // namespace fanmill::fleet
