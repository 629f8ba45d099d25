// A worker that is late changes the result of no task.
#include <atomic>
#include <csignal>
#include <future>
#include <sstream>

#include "lib/os/clock.h"
#include "tests/os/temp_dir.h"
#include "tests/process/executor_rig.h"
#include "worker/exec/start_queue.h"

namespace fanmill {
namespace {

constexpr Duration kLateLimit = Seconds(1);
constexpr uint32_t kLateSlots = 64;
// In the scripts below, `await` returns when the loop stands still.
constexpr char kLateFunctions[] = "await() { until [ -e go ]; do sleep 0.01; done; }; ";

class LateLoop : public ::testing::Test {
 protected:
  LateLoop() {
    std::signal(SIGPIPE, SIG_IGN);
    ExecutorOptions options = Rig::DefaultOptions();
    options.tool.times.start = kLateLimit;
    options.is_last = [this](bool ok) {
      if (!ok && !stands_.exchange(true)) goes_on_.get_future().wait_for(kPatience);
      return false;
    };
    rig_.emplace(kLateSlots, options);
  }

  pb::Spec Script(const std::string& script, const char* handler = "exec") {
    pb::Spec spec = ExecSpec({"sh", "-c", kLateFunctions + script});
    spec.set_handler(handler);
    spec.set_cwd(folder_ / "");
    return spec;
  }
  pb::Spec Limited(const std::string& script, const char* handler = "exec") {
    pb::Spec spec = Script(script, handler);
    spec.set_timeout_us(static_cast<uint64_t>(kLateLimit.count()));
    return spec;
  }
  // The task runs in the slot of its index, as a batch of its own.
  uint32_t Give(const pb::Spec& spec) {
    return rig_->Run(rig_->next_index, rig_->next_index + 1, spec);
  }
  bool HasLines(const std::string& file, int count) {
    return WaitUntil([&] { return std::ranges::count(ReadFile(folder_ / file), '\n') == count; });
  }

  // A failed task holds the loop's thread in `is_last`.
  void Stall() {
    Give(ExecSpec({"/no/such/program"}));
    ASSERT_TRUE(WaitUntil([this] { return stands_.load(); }));
  }
  void ReleaseTasks() { WriteFile(folder_ / "go", ""); }
  void GoOn() {
    goes_on_.set_value();
    ASSERT_TRUE(rig_->AwaitIdle());
  }

  fanmill::TempDir folder_;
  std::atomic<bool> stands_ = false;
  std::promise<void> goes_on_;
  std::optional<Rig> rig_;
};

TEST_F(LateLoop, ItsDelayCountsTowardsNoLimit) {
  const std::string much = "head -c 3000000 /dev/zero";
  const std::string reads = "echo ready 1; read _ id _; echo >>begun; await; ";
  const std::string stays = "; cat >/dev/null";
  pb::Spec leaves_writer = Script("(echo >>begun; await; " + much + ") &");
  leaves_writer.set_grace_us(static_cast<uint64_t>(kLateLimit.count()));
  const std::vector<uint32_t> tasks = {
      Give(Limited("echo >>begun; await")),
      Give(Limited("echo >>begun; await; " + much)),
      Give(leaves_writer),
      Give(Limited(reads + "echo ok $id 0" + stays, "tool")),
      Give(Limited(reads + "echo ok $id 1000000; head -c 1000000 /dev/zero" + stays, "tool")),
      Give(Script("echo >>begun; await; " + much + " >&2; " + reads + "echo ok $id 0" + stays,
                  "tool"))};
  const uint32_t hangs = Give(Limited("echo >>begun; sleep 1000"));
  ASSERT_TRUE(HasLines("begun", 7));
  Stall();
  ReleaseTasks();
  WaitUntil([late = After(Now(), kLateLimit + Millis(200))] { return Now() > late; });
  GoOn();
  for (const uint32_t task : tasks) {
    EXPECT_EQ(rig_->ended.at(task).status, pb::OK) << task;
    EXPECT_EQ(rig_->ended.at(task).note, pb::NO_NOTE) << task;
  }
  EXPECT_EQ(rig_->ended.at(hangs).status, pb::TIMED_OUT);
}

TEST_F(LateLoop, ACommandThatHasEndedBeforeItsStopKeepsItsResult) {
  const pb::Spec spec = Script("echo $$ >>begun; await; echo done");
  for (int i = 0; i < 3; ++i) Give(spec);
  ASSERT_TRUE(HasLines("begun", 3));
  Stall();
  rig_->Stop(1, false);
  rig_->Clear(1, {1});
  rig_->executor->Deliver(StopAttempt{2, kChunk, 2});
  ReleaseTasks();
  std::istringstream pids(ReadFile(folder_ / "begun"));
  for (pid_t pid; pids >> pid;) ASSERT_TRUE(WaitUntil([pid] { return IsDead(pid); }));
  GoOn();
  for (const uint32_t task : {0, 1, 2}) {
    EXPECT_EQ(rig_->ended.at(task).status, pb::OK) << task;
    EXPECT_EQ(rig_->ended.at(task).out, "done\n") << task;
  }
  EXPECT_TRUE(rig_->Await([this] { return !rig_->stopped.empty(); }));
}

TEST_F(LateLoop, AnAnswerThatWaitsInThePipeOutlastsAStop) {
  const pb::Spec spec = Script(
      "echo ready 1; read _ id _; echo >>begun; await; echo ok $id 0; echo >>ends; cat", "tool");
  for (int i = 0; i < 3; ++i) Give(spec);
  ASSERT_TRUE(HasLines("begun", 3));
  Stall();
  rig_->Stop(1, false);
  rig_->Clear(1, {1});
  rig_->executor->Deliver(StopAttempt{2, kChunk, 2});
  ReleaseTasks();
  ASSERT_TRUE(HasLines("ends", 3));
  GoOn();
  for (const uint32_t task : {0, 1, 2}) EXPECT_EQ(rig_->ended.at(task).status, pb::OK) << task;
}

TEST_F(LateLoop, AStopOvertakesMostOfManyStarts) {
  Stall();
  while (rig_->next_index < kLateSlots) Give(ExecSpec({"sleep", "1000"}));
  rig_->Stop(0, true);
  GoOn();
  const auto has_begun = [](const auto& entry) { return entry.first > 0 && entry.second.begun; };
  EXPECT_LE(std::ranges::count_if(rig_->ended, has_begun), 2 * StartQueue::kStartsPerRoundMax);
}

TEST_F(LateLoop, AllOfManyCommandsAndToolsStart) {
  Stall();
  const pb::Spec tool = Script("echo ready 1; read _ id _; echo ok $id 0; cat", "tool");
  while (rig_->next_index < kLateSlots) Give(rig_->next_index % 2 == 0 ? tool : ExecSpec({"true"}));
  GoOn();
  for (uint32_t task = 1; task < kLateSlots; ++task)
    EXPECT_EQ(rig_->ended.at(task).status, pb::OK) << task;
}

}  // namespace
}  // namespace fanmill
