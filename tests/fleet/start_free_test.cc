// Programs that outlive the one that started them, in sessions of their own.
#include "fleet/launch/start_free.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>

#include "fleet/launch/launch.h"
#include "lib/os/process.h"
#include "tests/os/temp_dir.h"

namespace fanmill::fleet {
namespace {

using ::testing::HasSubstr;
using ::testing::SizeIs;

class StartFreeTest : public ::testing::Test {
 protected:
  ~StartFreeTest() override {
    for (const RecordedProcess& process : started_) process.Signal(SIGKILL);
    AwaitEnds(started_, Seconds(10));
  }
  absl::Status Start(const std::vector<Part>& parts) {
    StartHooks hooks;
    hooks.log = [this](const std::string& name) { return dir_ / name; };
    hooks.on_started = [this](RecordedProcess process) {
      started_.push_back(std::move(process));
      return absl::OkStatus();
    };
    hooks.interrupted = [this] { return started_.size() >= stop_after_; };
    return StartFree(parts, hooks);
  }

  TempDir dir_;
  std::vector<RecordedProcess> started_;
  size_t stop_after_ = SIZE_MAX;
};

TEST_F(StartFreeTest, EachRunsInASessionOfItsOwnAndWritesToItsLog) {
  ASSERT_TRUE(Start({{"a", {"/bin/sh", "-c", "echo hello; exec sleep 1000"}},
                     {"b", {"/bin/sleep", "1000"}}})
                  .ok());
  ASSERT_THAT(started_, SizeIs(2));
  for (const RecordedProcess& process : started_) {
    EXPECT_TRUE(process.Runs());
    EXPECT_EQ(getsid(process.pid), process.pid);
  }
  while (ReadFile(dir_ / "a").empty()) WaitFor(Millis(1));
  EXPECT_EQ(ReadFile(dir_ / "a"), "hello\n");
}

TEST_F(StartFreeTest, AProgramThatDoesNotExistIsNamed) {
  const absl::Status status =
      Start({{"a", {"/bin/sleep", "1000"}}, {"b", {"/no/such"}}, {"c", {"/bin/sleep", "1000"}}});
  EXPECT_THAT(std::string(status.message()), HasSubstr("cannot start /no/such: no such file"));
  EXPECT_THAT(started_, SizeIs(1)) << "what follows is not started";
}

TEST_F(StartFreeTest, AnInterruptionLeavesNoneThatWasNotReported) {
  stop_after_ = 3;
  const std::vector<Part> many(300, {"a", {"/bin/sleep", "1000"}});
  EXPECT_TRUE(absl::IsCancelled(Start(many)));
  EXPECT_GE(started_.size(), 3u);
  EXPECT_LT(started_.size(), many.size());
  const pid_t session = getsid(started_[0].pid);
  EXPECT_EQ(getsid(started_[1].pid), session) << "so many share one session";
}

TEST_F(StartFreeTest, AProgramEndsIfItsCallerDiesDuringTheReport) {
  StartHooks hooks;
  hooks.log = [this](const std::string& name) { return dir_ / name; };
  hooks.on_started = [this](const RecordedProcess& process) -> absl::Status {
    _exit(ReplaceFile(dir_ / "seen", process.Line(), false).ok() ? 0 : 1);
  };
  const pid_t caller = fork();
  if (caller == 0) _exit(StartFree({{"a", {"/bin/sleep", "1000"}}}, hooks).raw_code());
  waitpid(caller, nullptr, 0);
  const RecordedProcess seen =
      RecordedProcess::Parse(ReadFile(dir_ / "seen")).value_or(RecordedProcess());
  ASSERT_GT(seen.pid, 0);
  EXPECT_THAT(AwaitEnds({seen}, Seconds(60)), SizeIs(0));
}

TEST_F(StartFreeTest, AwaitEndsAlsoWaitsForTheChildOfAKilledProcess) {
  // The child needs a moment after the death of its parent, as a worker's guardian does.
  const std::string script = "exec 3> >(cat; sleep 0.3; echo cleaned); echo ready; exec sleep 1000";
  ASSERT_TRUE(Start({{"a", {"/bin/bash", "-c", script}}}).ok());
  while (ReadFile(dir_ / "a").empty()) WaitFor(Millis(1));
  EXPECT_THAT(AwaitEnds(started_, Millis(1)), SizeIs(1));
  EXPECT_EQ(ReadFile(dir_ / "a"), "ready\ncleaned\n");
}

}  // namespace
}  // namespace fanmill::fleet
