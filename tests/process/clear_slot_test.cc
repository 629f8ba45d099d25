// A cancel of single tasks and a pause empty one slot, and stop only the task that is named.
#include <signal.h>

#include <filesystem>
#include <string>

#include "tests/os/temp_dir.h"
#include "tests/process/executor_rig.h"

namespace fanmill {
namespace {

class ClearSlotTest : public ::testing::Test {
 protected:
  // Each payload is a script, which runs in the test's folder.
  void Run(uint32_t slot, const std::vector<std::string>& scripts, const Mark& mark) {
    pb::Spec spec = Marked(ExecSpec({"sh", "-c", "eval \"$0\"", "{}"}), mark);
    spec.set_cwd(folder_ / "");
    if (grace_us_ > 0) spec.set_grace_us(grace_us_);
    rig_.Run(slot, 1, spec, scripts);
  }
  bool Appears(const std::string& file) {
    return WaitUntil([&] { return std::filesystem::exists(folder_ / file); });
  }

  static constexpr char kWaits[] = ": > waits; until [ -e go ]; do sleep 0.01; done";
  fanmill::TempDir folder_;
  Mark mark_, other_;
  uint64_t grace_us_ = 0;
  Rig rig_;
};

TEST_F(ClearSlotTest, StopsOneTaskAndLeavesNoneOfItsProcesses) {  // R154
  Run(0,
      {"(setsid sleep 1000 &); setsid env -i " + mark_.entry() +
           " sh -c ': > runs; sleep 1000' & wait",
       ": > second"},
      mark_);
  Run(1, {kWaits}, other_);
  ASSERT_TRUE(Appears("runs") && Appears("waits"));
  ASSERT_TRUE(WaitUntil([&] { return mark_.Bearers().size() >= 3; }));
  rig_.Clear(0, {0});
  ASSERT_TRUE(rig_.Await([&] { return rig_.busy == 1; }));
  EXPECT_EQ(rig_.ended.at(0).status, pb::CANCELLED);
  EXPECT_TRUE(rig_.ended.at(0).begun);
  EXPECT_FALSE(rig_.ended.at(1).begun);
  EXPECT_TRUE(mark_.Bearers().empty());
  WriteFile(folder_ / "go", "");
  Run(0, {"true"}, mark_);
  ASSERT_TRUE(rig_.AwaitIdle());
  EXPECT_EQ(rig_.ended.at(2).status, pb::OK) << "the task in the other slot";
  EXPECT_EQ(rig_.ended.at(3).status, pb::OK) << "the next task in the cleared slot";
  EXPECT_FALSE(std::filesystem::exists(folder_ / "second"));
  EXPECT_TRUE(rig_.stopped.empty());
}

TEST_F(ClearSlotTest, KillsWhatAProcessOutsideTheGroupStartsDuringTheGrace) {  // R154
  grace_us_ = 100'000'000;
  Run(0,
      {"trap ': > go; until [ -e forked ]; do sleep 0.01; done; exit' TERM; setsid env -i " +
       mark_.entry() + " sh -c '" + kWaits +
       "; sleep 1000 & setsid sh -c \": > forked; sleep 1000\"' & wait"},
      mark_);
  ASSERT_TRUE(Appears("waits"));
  rig_.Clear(0, {0});
  ASSERT_TRUE(rig_.AwaitIdle());
  EXPECT_TRUE(std::filesystem::exists(folder_ / "forked"));
  EXPECT_TRUE(mark_.Bearers().empty());
}

TEST_F(ClearSlotTest, KillsTheSessionOfAProcessThatEndsDuringTheGrace) {  // R154
  grace_us_ = 100'000'000;
  Run(0,
      {"trap ': > go; wait; exit' TERM; setsid env -i " + mark_.entry() + " bash -c '" + kWaits +
       "; sleep 1000 & set -m; sleep 1000 & : > forked' & wait"},
      mark_);
  ASSERT_TRUE(Appears("waits"));
  rig_.Clear(0, {0});
  ASSERT_TRUE(rig_.AwaitIdle());
  EXPECT_TRUE(std::filesystem::exists(folder_ / "forked"));
  EXPECT_TRUE(mark_.Bearers().empty());
}

TEST_F(ClearSlotTest, KillsADaemonWithoutAnEnvironmentAndSparesThatOfAnotherTask) {  // R154
  const auto daemon = [](const Mark& mark, const std::string& file) {
    return "env -i " + mark.entry() + " setsid -f sh -c 'sleep 1000 & : > " + file +
           "; wait'; : > " + file + ".left; exec sleep 1000";
  };
  Run(0, {daemon(mark_, "first")}, mark_);
  Run(1, {daemon(other_, "second")}, other_);
  for (const char* file : {"first", "first.left", "second", "second.left"})
    ASSERT_TRUE(Appears(file));
  rig_.Clear(0, {0});
  ASSERT_TRUE(rig_.Await([&] { return rig_.busy == 1; }));
  EXPECT_TRUE(mark_.Bearers().empty());
  EXPECT_TRUE(WaitUntil([&] { return other_.Bearers().size() == 3; }));
}

TEST_F(ClearSlotTest, GivesBackQueuedTasksWhileTheRunningOneGoesOn) {  // R154, R155
  Run(0, {kWaits, "true", "true"}, mark_);
  ASSERT_TRUE(Appears("waits"));
  rig_.Clear(0, {2});
  ASSERT_TRUE(rig_.Await([&] { return rig_.ended.size() == 2; }));
  EXPECT_FALSE(rig_.ended.at(1).begun);
  EXPECT_FALSE(rig_.ended.at(2).begun);
  rig_.Clear(0, {});
  rig_.Clear(1, {0});
  WriteFile(folder_ / "go", "");
  ASSERT_TRUE(rig_.AwaitIdle());
  EXPECT_EQ(rig_.ended.at(0).status, pb::OK);
}

TEST_F(ClearSlotTest, SendsOneTermAndKeepsTheOutput) {  // R154, R292
  Run(0, {std::string("trap 'echo >> terms' TERM; echo out; ") + kWaits + "; exit 0"}, mark_);
  ASSERT_TRUE(Appears("waits"));
  rig_.Clear(0, {0});
  ASSERT_TRUE(Appears("terms"));
  rig_.Clear(0, {0});
  rig_.Peek(1, {});  // the executor has followed the order before it
  WriteFile(folder_ / "go", "");
  ASSERT_TRUE(rig_.AwaitIdle());
  EXPECT_EQ(rig_.ended.at(0).status, pb::CANCELLED);
  EXPECT_EQ(rig_.ended.at(0).code, 0) << "it has used its grace";
  EXPECT_EQ(rig_.ended.at(0).out, "out\n");
  EXPECT_EQ(std::filesystem::file_size(folder_ / "terms"), 1u);
}

TEST_F(ClearSlotTest, KillsAfterTheGrace) {  // R154
  grace_us_ = 20'000;
  Run(0, {std::string("trap '' TERM; ") + kWaits}, mark_);
  ASSERT_TRUE(Appears("waits"));
  rig_.Clear(0, {0});
  ASSERT_TRUE(rig_.AwaitIdle());
  EXPECT_EQ(rig_.ended.at(0).status, pb::CANCELLED);
  EXPECT_EQ(rig_.ended.at(0).code, SIGKILL);
}

TEST_F(ClearSlotTest, StopsATaskWhoseFirstProcessHasEnded) {  // R154
  Run(0, {"(while kill -0 $$; do sleep 0.01; done; : > alone; sleep 1000) &"}, mark_);
  ASSERT_TRUE(Appears("alone"));
  rig_.Clear(0, {0});
  ASSERT_TRUE(rig_.AwaitIdle());
  EXPECT_EQ(rig_.ended.at(0).status, pb::CANCELLED);
  EXPECT_TRUE(mark_.Bearers().empty());
}

TEST_F(ClearSlotTest, ACancelOfTheBatchFollowsTheAnswerOfTheSlot) {  // R92, R154
  for (const bool waits_for_grace : {false, true}) {
    std::filesystem::remove(folder_ / "waits");
    rig_.stopped.clear();
    Run(0, {std::string(waits_for_grace ? "trap '' TERM; " : "") + kWaits}, mark_);
    ASSERT_TRUE(Appears("waits"));
    rig_.Clear(0, {rig_.next_index - 1});
    rig_.Stop(1, true);
    ASSERT_TRUE(rig_.Await([&] { return !rig_.stopped.empty(); }));
    EXPECT_EQ(rig_.busy, 0);
    EXPECT_TRUE(mark_.Bearers().empty());
  }
}

TEST_F(ClearSlotTest, FindsTheProcessesOfATaskByItsNumber) {  // R154, R158
  pb::Spec spec = Marked(
      ScriptSpec("(setsid sleep 1000 &); echo {#} $FANMILL_TASK_ID > n; mv n numbers; sleep 1000"),
      mark_);
  spec.set_cwd(folder_ / "");
  RunTasks work{0, 1, std::make_shared<const pb::Spec>(spec), {}, nullptr};
  work.tasks = {{kChunk, 0, 2, 1, {}, 17}};
  rig_.busy = 1;
  rig_.executor->Deliver(work);
  ASSERT_TRUE(Appears("numbers"));
  EXPECT_EQ(ReadProc(folder_ / "numbers"), "17 17\n");
  rig_.Clear(0, {0});
  ASSERT_TRUE(rig_.AwaitIdle());
  EXPECT_TRUE(mark_.Bearers().empty());
}

TEST_F(ClearSlotTest, WakesOnlyTheSleepThatIsNamed) {  // R154, R155
  rig_.Run(0, 1, HandlerSpec("sleep"), {{"1000000000", "1"}});
  rig_.Run(1, 1, HandlerSpec("sleep"), {{"1000000000", "1"}});
  rig_.Clear(1, {});
  rig_.Clear(0, {0});
  ASSERT_TRUE(rig_.Await([&] { return rig_.busy == 1; }));
  EXPECT_TRUE(rig_.ended.at(0).begun);
  EXPECT_FALSE(rig_.ended.at(1).begun);
  EXPECT_FALSE(rig_.ended.contains(2));
  EXPECT_FALSE(rig_.ended.at(3).begun);
}

}  // namespace
}  // namespace fanmill
