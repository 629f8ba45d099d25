// The executor holds the part of a gang until it may start, and keeps the output of a stopped one.
#include <signal.h>

#include <filesystem>
#include <string>

#include "lib/core/limits.h"
#include "tests/os/temp_dir.h"
#include "tests/process/executor_rig.h"

namespace fanmill {
namespace {

class PartTest : public ::testing::Test {
 protected:
  void Hand(pb::Spec spec) {
    spec.mutable_gang()->set_parts(1);
    spec.set_cwd(folder_ / "");
    place_.add_hosts("h3");
    place_.add_addresses("127.0.0.1");
    place_.set_port(kFirstGangPort);
    place_.set_key(std::string(kGangKeyBytes, 'k'));
    RunTasks work{0, 1, std::make_shared<const pb::Spec>(spec), {{kChunk, 0, 0, 1, {}}}, nullptr};
    work.place = &place_;
    work.reports_begin = true;
    ++rig_.busy;
    rig_.executor->Deliver(std::move(work));
  }
  bool IsPrepared() {
    return rig_.Await([&] { return rig_.begun > 0; });
  }
  bool HasRun() const { return std::filesystem::exists(folder_ / "runs"); }
  void Stop(bool has_failed) { rig_.executor->Deliver(StopAttempt{0, kChunk, 0, has_failed}); }

  fanmill::TempDir folder_;
  pb::GangPlace place_;
  Rig rig_;
};

TEST_F(PartTest, APartThatIsStoppedBeforeItsStartHasNeverRun) {  // R149, R285
  Hand(ScriptSpec(": > runs"));
  ASSERT_TRUE(IsPrepared());
  rig_.executor->Deliver(StartPart{0, kChunk + 1});
  Stop(false);
  ASSERT_TRUE(rig_.AwaitIdle());
  EXPECT_EQ(rig_.ended.at(0).status, pb::CANCELLED);
  EXPECT_FALSE(rig_.ended.at(0).begun || HasRun());
}

TEST_F(PartTest, APartWithoutItsProgramFailsBeforeItIsPrepared) {  // R285
  Hand(ExecSpec({"no-such-program"}));
  ASSERT_TRUE(rig_.AwaitIdle());
  EXPECT_EQ(rig_.ended.at(0).status, pb::NOT_STARTED);
  EXPECT_EQ(rig_.begun, 0);
}

TEST_F(PartTest, AStoppedPartKeepsItsOutputAndIsNoSuccess) {  // R286
  Hand(ScriptSpec("trap 'echo saved; exit 0' TERM; : > runs; while :; do sleep 0.01; done 2>&-"));
  ASSERT_TRUE(IsPrepared());
  rig_.executor->Deliver(StartPart{0, kChunk});
  ASSERT_TRUE(WaitUntil([&] { return HasRun(); }));
  Stop(true);
  ASSERT_TRUE(rig_.AwaitIdle());
  const TaskOutcome& outcome = rig_.ended.at(0);
  EXPECT_EQ(outcome.status, pb::SIGNALLED);
  EXPECT_EQ(outcome.code, SIGTERM);
  EXPECT_EQ(outcome.note, pb::STOPPED_PART);
  EXPECT_EQ(outcome.out, "saved\n");
}

}  // namespace
}  // namespace fanmill
