// The rules of docs/reference/tools.md, with real processes of puppet.pl.
#include <gmock/gmock.h>

#include <csignal>
#include <filesystem>
#include <mutex>

#include "lib/core/outcome_code.h"
#include "lib/os/clock.h"
#include "lib/os/pause_hook.h"
#include "tests/os/temp_dir.h"
#include "tests/process/executor_rig.h"

namespace fanmill {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using Texts = std::vector<std::string>;

class ToolContract : public ::testing::Test {
 protected:
  ToolContract() {
    std::signal(SIGPIPE, SIG_IGN);
    spec_.set_grace_us(3'600'000'000);
  }
  ~ToolContract() override {
    rig_.reset();
    EXPECT_TRUE(mark_.Bearers().empty()) << "a process is left";
  }

  // A worker with the tool "puppet", which runs `first` before it is ready.
  void Begin(const std::string& first = "") {
    ExecutorOptions options = Rig::DefaultOptions();
    options.handlers.emplace_back("puppet");
    options.environment.insert(options.environment.end(),
                               {mark_.entry(), "FIRST=chdir '" + folder_ / "" + "'; " + first});
    options.tool.commands["puppet"] = "perl '" FANMILL_PUPPET "' \"$FIRST\"";
    options.tool.times = times_;
    options.tool.log = [this](const ToolLine& line) {
      const std::lock_guard lock(mutex_);
      log_.push_back(std::string(line.tool) + " " + std::to_string(line.slot) + ": " +
                     std::string(line.text));
    };
    rig_ = std::make_unique<Rig>(2, options);
  }
  void Give(const Texts& tasks, uint32_t slot = 0, uint32_t batch = 1) {
    if (rig_ == nullptr) Begin();
    rig_->Run(slot, batch, spec_, tasks);
  }
  // For each task since the last call: its value, or its status and code.
  Texts Ends() {
    EXPECT_TRUE(rig_->AwaitIdle());
    Texts ends;
    for (const auto& [index, end] : std::exchange(rig_->ended, {})) {
      ends.push_back(end.status == pb::OK
                         ? end.value
                         : pb::Status_Name(end.status) + " " + std::to_string(CodeIn(end.code)));
      if (end.status != pb::OK) failure_ = end;
    }
    return ends;
  }
  Texts Of(const Texts& tasks, uint32_t slot = 0, uint32_t batch = 1) {
    Give(tasks, slot, batch);
    return Ends();
  }
  bool Appears(const std::string& file) {
    return WaitUntil([&] { return std::filesystem::exists(folder_ / file); });
  }
  bool StopAndWait(uint32_t batch) {
    rig_->Stop(batch, false);
    return rig_->Await([this] { return !rig_->stopped.empty(); });
  }
  Texts Log() {
    const std::lock_guard lock(mutex_);
    return log_;
  }

  TempDir folder_;
  Mark mark_;
  ToolTimes times_;
  pb::Spec spec_ = HandlerSpec("puppet");
  TaskOutcome failure_{};  // the last one
  std::mutex mutex_;
  Texts log_;
  std::unique_ptr<Rig> rig_;
};

TEST_F(ToolContract, EachSlotHasOneProcessForAllBatches) {
  EXPECT_THAT(Of({"$id", "++$n", "$ENV{FANMILL_SLOT} . $ENV{FANMILL_TOOL}", "''"}),
              ElementsAre("1/1001/1", "1", "11", ""));
  EXPECT_THAT(Of({"++$n", "$ENV{FANMILL_SLOT}"}, 1), ElementsAre("1", "2"));
  EXPECT_THAT(Of({"++$n"}, 0, 2), ElementsAre("2"));
}

TEST_F(ToolContract, StdoutBeforeReadyAndStderrAreLog) {
  Begin("print qq(loading\\nready to load\\n)");
  EXPECT_THAT(Of({"print STDERR qq(working\\n)"}, 1), ElementsAre("1"));
  EXPECT_THAT(Log(),
              ElementsAre("puppet 2: loading", "puppet 2: ready to load", "puppet 2: working"));
}

TEST_F(ToolContract, AFailHasItsCodeAndTheEndOfItsText) {
  EXPECT_THAT(Of({"++$n; die 'x' x 100000 . qq(why\\n)", "$n"}), ElementsAre("FAILED 7", "1"));
  EXPECT_EQ(failure_.err, std::string(kInlineOutputBytesMax - 4, 'x') + "why\n");
}

TEST_F(ToolContract, AValueAboveTheLimitFailsOnlyItsTask) {
  EXPECT_THAT(Of({"$n = 5; qq(\\0) x 1048576", "'x' x 1048577", "$n"}),
              ElementsAre(std::string(kTaskPayloadBytesMax, '\0'), "FAILED 1", "5"));
  EXPECT_THAT(failure_.err,
              HasSubstr("tool 'puppet' answered with 1048577 bytes (maximum 1048576)"));
}

TEST_F(ToolContract, FullPipesInAllDirectionsBlockNothing) {
  const std::string large(200'000, 'x');
  EXPECT_EQ(Of(Texts(5, "print STDERR 'y' x 100000; '" + large + "'")), Texts(5, large));
}

TEST_F(ToolContract, ADeathFailsTheOnlyUnansweredTask) {
  EXPECT_THAT(Of({"touch 'runs'; warn qq(bad\\n); exit 3"}), ElementsAre("FAILED 3"));
  EXPECT_EQ(failure_.err,
            "tool 'puppet' exited with code 3 without an answer; its last lines:\n  | bad\n");
  EXPECT_EQ(ReadFile(folder_ / "runs"), "x");
  EXPECT_THAT(Of({"exit 0", "kill TERM, $$"}), ElementsAre("FAILED 1", "SIGNALLED 15"));
}

TEST_F(ToolContract, ABatchMayNameItsTool) {
  spec_ = Marked(ExecSpec({"perl", FANMILL_PUPPET}), mark_);
  spec_.set_handler("tool");
  spec_.add_env("FANMILL_TOOL_NAME=resize");
  EXPECT_THAT(Of({"exit 3"}), ElementsAre("FAILED 3"));
  EXPECT_EQ(failure_.err, "tool 'resize' exited with code 3 without an answer\n");
  EXPECT_THAT(Log(), ElementsAre("resize 1: exited with code 3 without an answer"));
}

TEST_F(ToolContract, ADeathWithSeveralUnansweredFailsOnlyTheTaskThatCausesIt) {
  // The first process dies with two answers in its buffer.
  Begin("$gathers = !-e 'started'; touch 'started'");
  EXPECT_THAT(Of({"$| = !$gathers; 1", "2", "kill KILL, $$", "4"}),
              ElementsAre("1", "2", "SIGNALLED 9", "4"));
  EXPECT_THAT(failure_.err, HasSubstr("died of SIGKILL"));
}

TEST_F(ToolContract, AToolMayExitBetweenTasks) {
  EXPECT_THAT(Of({"$then = q(vec($in, 0, 1) = 1; select $in, undef, undef, undef; exit 1); 1"}),
              ElementsAre("1"));
  EXPECT_THAT(Of({"2"}), ElementsAre("2"));
  EXPECT_THAT(Of({"$then = 'exit'; 3", "4"}), ElementsAre("3", "4"));
}

TEST_F(ToolContract, EachFaultFailsItsTaskAndIsNamed) {
  times_.silence = Millis(200);
  for (const auto& [task, text] : std::vector<std::pair<std::string, std::string>>{
           {"print qq(hello\\n); hang", "wrote 'hello' to stdout"},
           {"print 'ok 1/'; hang", "stopped in the middle of an answer"},
           {"print qq(ok $id 9\\nabc); hang", "stopped in the middle of an answer"},
           {"print qq(ok $id 2\\nabc); hang", "wrote 'c' to stdout after an answer"},
           {"print qq(ok $id 2\\ntwo); hang", "stopped in the middle of an answer"},
           {"print qq(ok 9/9/9 0\\n); hang", "answered task '9/9/9' out of turn"},
           {"print qq(fail $id 0 0\\n); hang", "CODE 1 to 255"},
           {"close STDOUT; hang", "closed its stdout"}}) {
    EXPECT_THAT(Of({"1", "warn qq(last\\n); " + task, "3"}), ElementsAre("1", "FAILED 1", "3"))
        << task;
    EXPECT_THAT(failure_.err, testing::AllOf(testing::StartsWith("tool 'puppet' "), HasSubstr(text),
                                             testing::EndsWith("  | last\n")));
  }
}

TEST_F(ToolContract, ASecondAnswerFailsNoOtherTask) {
  EXPECT_THAT(Of({"print qq(ok $id 1\\nA); 'B'", "2"}), ElementsAre("A", "2"));
  EXPECT_THAT(Log(), Contains(HasSubstr("out of turn")));
}

TEST_F(ToolContract, ATimeoutCountsFromTheAnswerBeforeAndEndsOnlyOneTask) {
  spec_.set_timeout_us(1'500'000);
  spec_.set_grace_us(50'000);
  Texts tasks(10, "select undef, undef, undef, 0.2; 1"), ends(10, "1");
  tasks.insert(tasks.end(), {"$SIG{TERM} = 'IGNORE'; hang", "2"});
  ends.insert(ends.end(), {"TIMED_OUT 9", "2"});
  EXPECT_EQ(Of(tasks), ends);
}

TEST_F(ToolContract, APauseDoesNotCountTowardsATimeout) {
  spec_.set_timeout_us(1'500'000);
  Give({"touch 'runs'; await 'go'; 1"});
  ASSERT_TRUE(Appears("runs"));
  PauseHook::PauseAll();
  EXPECT_TRUE(StandsStill(mark_.Bearers().at(0)));
  WaitUntil([timeout = After(Now(), Millis(1600))] { return Now() > timeout; });
  PauseHook::ResumeAll();
  WriteFile(folder_ / "go", "");
  EXPECT_THAT(Ends(), ElementsAre("1"));
}

TEST_F(ToolContract, ACancelEndsTheToolAndAllThatItStartedButNoOtherBatch) {
  Give({"touch 'other'; await 'go'; 1"}, 1, 2);
  Give(
      {"system 'setsid -f sleep 1000'; $SIG{TERM} = sub { touch 'term'; exit }; hang 'runs'", "2"});
  ASSERT_TRUE(Appears("runs") && Appears("other"));
  ASSERT_TRUE(StopAndWait(1));
  EXPECT_EQ(mark_.Bearers().size(), 1);
  EXPECT_TRUE(Appears("term"));
  WriteFile(folder_ / "go", "");
  EXPECT_THAT(Ends(), ElementsAre("1", "CANCELLED 0", "CANCELLED 0"));
  EXPECT_THAT(Of({"3"}, 0, 2), ElementsAre("3"));
}

TEST_F(ToolContract, FailedStartsWaitEverLongerAndAfterThreeTasksDoNotWait) {  // R114
  times_.first_retry = Millis(400);
  Begin("touch 'starts'; -e 'mended' or print 'no model' and exit 4");
  const Instant began = Now();
  for (int i = 0; i < 5; ++i) EXPECT_THAT(Of({"1"}), ElementsAre("NOT_STARTED 0"));
  EXPECT_GE(Now() - began, Millis(400 + 800));
  EXPECT_EQ(ReadFile(folder_ / "starts"), "xxx");
  EXPECT_NE(HostErrorIn(failure_.code), 0);
  EXPECT_EQ(failure_.err,
            "h3: tool 'puppet' exited with code 4 before it wrote 'ready 1'; its last lines:\n  | "
            "no model\n");
  WriteFile(folder_ / "mended", "");
  EXPECT_TRUE(WaitUntil([this] { return Of({"1"}) == Texts{"1"}; }));
}

TEST_F(ToolContract, AStartHasATimeLimit) {
  times_.start = Millis(100);
  Begin("hang");
  EXPECT_THAT(Of({"1", "2"}), ElementsAre("NOT_STARTED 0", "NOT_STARTED 0"));
  EXPECT_THAT(failure_.err, HasSubstr("did not write 'ready 1' within 100ms"));
}

TEST_F(ToolContract, AnotherVersionIsRefused) {
  Begin("print qq(ready 2\\n); hang");
  EXPECT_THAT(Of({"1"}), ElementsAre("NOT_STARTED 0"));
  EXPECT_THAT(failure_.err, HasSubstr("wrote 'ready 2' to stdout (expected 'ready 1')"));
}

TEST_F(ToolContract, AnIdleToolSeesTheEndOfStdin) {
  times_.idle = Millis(50);
  EXPECT_THAT(Of({"$at_end = q(touch 'end'); ++$n"}), ElementsAre("1"));
  EXPECT_TRUE(Appears("end"));
  EXPECT_THAT(Of({"++$n"}), ElementsAre("1"));
}

TEST_F(ToolContract, AToolThatAsksToStayOutlastsTheIdleTime) {
  times_.idle = Millis(50);
  Begin("$wishes = ' unknown stay' if $ENV{FANMILL_SLOT} == 1");
  EXPECT_THAT(Of({"++$n"}), ElementsAre("1"));
  Of({"$at_end = q(touch 'end')"}, 1);
  EXPECT_TRUE(Appears("end"));
  EXPECT_THAT(Of({"++$n"}), ElementsAre("2"));
}

TEST_F(ToolContract, AToolKeepsTheFewTasksThatItHasAndEachBeginsOnce) {  // R46, R155
  Begin("$| = 0; sub ready { print qq(ready 1\\n); STDOUT->flush }");
  // The tool holds its answers back, so the worker cannot know which tasks have begun.
  Give(Texts(100, "touch 'runs'; await 'go'; $then = 'STDOUT->flush' if ++$n % 2 == 0; 1"));
  ASSERT_TRUE(Appears("runs"));
  rig_->Clear(0, {});
  ASSERT_TRUE(rig_->Await([this] { return rig_->ended.size() == 68; }));
  WriteFile(folder_ / "go", "");
  Texts ends(32, "1");
  ends.resize(100, "CANCELLED 0");
  EXPECT_EQ(Ends(), ends);
  EXPECT_EQ(ReadFile(folder_ / "runs"), std::string(32, 'x'));
}

TEST_F(ToolContract, SkippedTasksComeAgainInTheirOrder) {  // R46
  times_.late = Duration{0};
  Begin("$wishes = ' skip'");
  Texts tasks(100, "$first or print(qq(skip $id\\n)), next; ++$n"), ends;
  for (int n = 1; n <= 100; ++n) ends.push_back(std::to_string(n));
  EXPECT_EQ(Of(tasks), ends);
}

TEST_F(ToolContract, AClearedSlotGivesSkippedTasksBackUnstartedAndKeepsItsProcess) {  // R46
  Begin("$wishes = ' skip'");
  Give(Texts(100, "$first or print(qq(skip $id\\n)), next; touch 'runs'; await 'go'; ++$n"));
  ASSERT_TRUE(Appears("runs"));
  rig_->Clear(0, {});
  rig_->Peek(0, {});  // the executor has followed the order before it
  WriteFile(folder_ / "go", "");
  ASSERT_TRUE(rig_->AwaitIdle());
  EXPECT_EQ(std::ranges::count_if(rig_->ended, [](auto& end) { return !end.second.begun; }), 99);
  EXPECT_EQ(Ends().front(), "1");
  EXPECT_THAT(Of({"++$n"}), ElementsAre("2"));
}

TEST_F(ToolContract, AWrongSkipIsAFault) {
  Begin("$wishes = ' skip' if $ENV{FANMILL_SLOT} == 1");
  const std::string skips = "print qq(skip $id\\n); next";
  EXPECT_THAT(Of({skips}), ElementsAre("FAILED 1"));
  EXPECT_THAT(failure_.err, HasSubstr("skipped task '1/1001/1'; it must run a task with the word"));
  EXPECT_THAT(Of({"1", "$first or print(qq(skip $id\\n)), next; 2", "3"}),
              ElementsAre("1", "2", "3"));
  EXPECT_THAT(Log(), Contains(HasSubstr("did not skip task '1/1004/1'")));
  EXPECT_THAT(Of({skips}, 1), ElementsAre("FAILED 1"));
  EXPECT_THAT(failure_.err, HasSubstr("wrote 'skip 1/1005/1' to stdout"));
}

TEST_F(ToolContract, AWorkerThatLeavesClosesStdinThenSendsTermThenKill) {
  times_.end = Millis(200);
  spec_.set_grace_us(1'000'000);
  Of({"$SIG{TERM} = sub { touch 'term' }; $at_end = q(hang 'end')"});
  ASSERT_TRUE(StopAndWait(0));
  EXPECT_TRUE(mark_.Bearers().empty());
  EXPECT_TRUE(Appears("end") && Appears("term"));
}

TEST_F(ToolContract, TheStopOfABatchThatAwaitsItsToolsClosesStdinThenSendsTermThenKill) {  // R207
  times_.end = Millis(200);
  spec_ = ExecSpec({"perl", FANMILL_PUPPET});
  spec_.set_handler("tool");
  spec_.set_cwd(folder_ / "");
  spec_.set_grace_us(1'000'000);
  spec_.set_awaits_tools(true);
  Begin();
  const auto spec = std::make_shared<const pb::Spec>(spec_);  // The tool stays while it exists.
  const std::string_view task = "$SIG{TERM} = sub { touch 'term' }; $at_end = q(hang 'end')";
  ++rig_->busy;
  rig_->executor->Deliver(RunTasks{0, 1, spec, {{kChunk, 0, 0, 1, task}}, nullptr});
  Ends();
  ASSERT_TRUE(StopAndWait(1));
  EXPECT_TRUE(mark_.Bearers().empty());
  EXPECT_TRUE(Appears("end") && Appears("term"));
}

TEST_F(ToolContract, ADrainFinishesTheTasksThatTheToolHasAndGivesBackTheRest) {
  Give({"touch 'runs'; await 'go'; 1", "2", "3"});
  ASSERT_TRUE(Appears("runs"));
  rig_->executor.value().Deliver(DrainSlots());
  Give({"4"}, 1);
  ASSERT_TRUE(rig_->Await([this] { return rig_->busy == 1; }));
  WriteFile(folder_ / "go", "");
  EXPECT_THAT(Ends(), ElementsAre("1", "2", "3", "CANCELLED 0"));
}

TEST_F(ToolContract, ACancelOfTheRunningTaskGivesBackTheOthersUnstarted) {  // R154
  Give({"1", "hang 'runs'", "touch 'third'"});
  Give({"await 'go'; 4"}, 1);
  ASSERT_TRUE(Appears("runs"));
  rig_->Clear(0, {1});
  ASSERT_TRUE(rig_->Await([this] { return rig_->busy == 1; }));
  EXPECT_TRUE(rig_->ended.at(1).begun);
  EXPECT_FALSE(rig_->ended.at(2).begun);
  WriteFile(folder_ / "go", "");
  EXPECT_THAT(Ends(), ElementsAre("1", "CANCELLED 0", "CANCELLED 0", "4"));
  EXPECT_FALSE(std::filesystem::exists(folder_ / "third"));
}

TEST_F(ToolContract, ACancelOfALaterTaskStopsTheToolOnlyWhenItGetsThere) {  // R154
  Give({"touch 'runs'; await 'go'; 1", "2", "hang", "4"});
  ASSERT_TRUE(Appears("runs"));
  rig_->Clear(0, {2});
  WriteFile(folder_ / "go", "");
  EXPECT_THAT(Ends(), ElementsAre("1", "2", "CANCELLED 0", "CANCELLED 0"));
}

TEST_F(ToolContract, APauseKeepsTasksFromAToolThatStillStarts) {  // R155
  Begin("touch 'loads'; await 'go'; $n = 5");
  Give({"1", "2"});
  ASSERT_TRUE(Appears("loads"));
  rig_->Clear(0, {});
  EXPECT_THAT(Ends(), ElementsAre("CANCELLED 0", "CANCELLED 0"));
  WriteFile(folder_ / "go", "");
  EXPECT_THAT(Of({"$n . -s 'loads'"}), ElementsAre("51")) << "the same process goes on";
}

TEST_F(ToolContract, ANoteBecomesTheStderrOfASuccess) {
  Give({R"(print "ok $id 1 note: a b\nv"; next)", R"(print "ok $id 0 note: c\n"; next)",
        R"(print "ok $id 1 other words\nw"; next)"});
  ASSERT_TRUE(rig_->AwaitIdle());
  Texts notes;
  for (const auto& [index, end] : rig_->ended) notes.push_back(end.err);
  EXPECT_THAT(notes, ElementsAre("a b\n", "c\n", ""));
  EXPECT_THAT(Ends(), ElementsAre("v", "", "w"));
}

}  // namespace
}  // namespace fanmill
