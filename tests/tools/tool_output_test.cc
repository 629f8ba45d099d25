// The wish `output`: the stderr of a tool during a task becomes that task's stdout. R206
#include <gmock/gmock.h>

#include <csignal>
#include <filesystem>
#include <mutex>

#include "tests/os/temp_dir.h"
#include "tests/process/executor_rig.h"
#include "worker/tool/slot_codes.h"

namespace fanmill {
namespace {

class ToolOutput : public ::testing::Test {
 protected:
  ToolOutput() {
    std::signal(SIGPIPE, SIG_IGN);
    options_.tool.log = [this](const ToolLine& line) {
      const std::lock_guard lock(mutex_);
      log_ += std::string(line.text) + "\n";
    };
    spec_.set_handler("tool");
    spec_.set_cwd(folder_ / "");
    spec_.add_env("FANMILL_TOOL_NAME=puppet");
  }

  // Returns the task's index.
  uint32_t Give(const std::string& task) {
    if (!rig_.has_value()) {
      rig_.emplace(1, options_);
      held_spec_ = std::make_shared<const pb::Spec>(spec_);
    }
    const auto payload = std::make_shared<const std::string>(task);
    const uint32_t index = rig_->next_index++;
    ++rig_->busy;
    rig_->executor->Deliver(
        RunTasks{0, 1, held_spec_, {{kChunk, index, index, 1, *payload}}, payload, grant_});
    return index;
  }
  TaskOutcome EndOf(uint32_t index) {
    EXPECT_TRUE(rig_->AwaitIdle());
    return rig_->ended[index];
  }
  TaskOutcome Of(const std::string& task) { return EndOf(Give(task)); }
  pb::OutputReply Peek(uint32_t task, uint64_t offset = 0) {
    pb::OutputRequest request;
    request.set_batch(1);
    request.set_task(task);
    request.set_chunk(kChunk);
    request.set_stdout_offset(offset);
    return rig_->Peek(0, request);
  }
  bool Appears(const std::string& file) {
    return WaitUntil([&] { return std::filesystem::exists(folder_ / file); });
  }
  std::string Log() {
    const std::lock_guard lock(mutex_);
    return log_;
  }

  TempDir folder_;
  ExecutorOptions options_ = Rig::DefaultOptions();
  pb::Spec spec_ = ExecSpec({"perl", FANMILL_PUPPET, "$wishes = ' output'"});
  std::shared_ptr<const pb::Spec> held_spec_;  // The tool stays while its spec exists.
  std::shared_ptr<const Grant> grant_;
  std::mutex mutex_;
  std::string log_;
  std::optional<Rig> rig_;
};

TEST_F(ToolOutput, OnlyAToolGetsTheVariable) {  // R206
  spec_.add_env("FANMILL_TOOL_OUTPUT=stale");
  EXPECT_EQ(Of("`tr '\\\\0' '\\\\n' </proc/$$/environ | grep TOOL_OUTPUT`").value,
            "FANMILL_TOOL_OUTPUT=1\n");
  pb::Spec command = ScriptSpec("echo \"[$FANMILL_TOOL_OUTPUT]\"");
  command.add_env("FANMILL_TOOL_OUTPUT=1");
  EXPECT_EQ(rig_->RunOne(command).out, "[]\n");
}

TEST_F(ToolOutput, ATaskHasItsOwnBytesAndTheLogHasTheOthers) {  // R206
  spec_.add_argv("print STDERR 'loading'");
  const TaskOutcome first =
      Of("print STDERR qq(a\\0\\xff); system 'printf b >&2'; "
         "$then = q(await 'go'; print STDERR 'idle'; touch 'printed'); 1");
  EXPECT_EQ(first.out, std::string("a\0\377b", 4));
  EXPECT_EQ(first.value, "1");
  WriteFile(folder_ / "go", "");
  ASSERT_TRUE(Appears("printed"));
  EXPECT_EQ(Of("print STDERR 'no value'; ''").out, "no value");
  EXPECT_EQ(Of("3").out, "");
  EXPECT_EQ(Log(), "loading\nidle\n");
}

TEST_F(ToolOutput, TheToolGetsOneTaskAtATime) {  // R206
  Rig rig(1, options_);
  rig.Run(0, 1, spec_, {{"1", "2"}});
  ASSERT_TRUE(rig.AwaitIdle());
  EXPECT_EQ(rig.ended.at(1).code, kTakesOneCode);
}

TEST_F(ToolOutput, AFailureAndADeathKeepTheOutput) {  // R206
  spec_.add_argv("warn qq(loading\\n)");
  TaskOutcome end = Of("print STDERR 'one'; die qq(why\\n)");
  EXPECT_EQ(end.status, pb::FAILED);
  EXPECT_EQ(end.out, "one");
  EXPECT_EQ(end.err, "why\n");
  end = Of("print STDERR 'two'; kill KILL, $$");
  EXPECT_EQ(end.status, pb::SIGNALLED);
  EXPECT_EQ(end.out, "two");
  EXPECT_EQ(end.err, "tool 'puppet' died of SIGKILL without an answer\n");
}

TEST_F(ToolOutput, ATimeoutKeepsTheOutputOfTheGrace) {  // R206
  spec_.set_timeout_us(500'000);
  spec_.add_argv("$SIG{TERM} = sub { print STDERR 'grace'; exit }");
  const TaskOutcome end = Of("hang");
  EXPECT_EQ(end.status, pb::TIMED_OUT);
  EXPECT_EQ(end.out, "grace");
}

TEST_F(ToolOutput, AKillForMemoryKeepsTheOutput) {  // R206
  options_.memory_bytes = 50 << 20;
  grant_ = std::make_shared<const Grant>(Grant{1, options_.memory_bytes, {}});
  const TaskOutcome end = Of("print STDERR 'grows'; $n = 1e8; $large = 'x' x $n; hang");
  EXPECT_EQ(end.note, pb::OVER_MEMORY);
  EXPECT_EQ(end.out, "grows");
}

TEST_F(ToolOutput, ANewProcessThatRepeatsTheTaskAppendsToItsOutput) {  // R206
  Of("$has_answered = 1");
  const TaskOutcome end = Of("print STDERR 'run '; exit if $has_answered; 2");
  EXPECT_EQ(end.value, "2");
  EXPECT_EQ(end.out, "run run ");
}

TEST_F(ToolOutput, TheBytesOfAToolThatExitsWithoutReadingItsTaskGoToTheLog) {  // R206
  Of("$then = q(vec($in, 0, 1) = 1; select $in, undef, undef, undef; warn qq(bye\\n); exit)");
  EXPECT_EQ(Of("print STDERR 'own'; 2").out, "own");
  EXPECT_EQ(Log(), "bye\n");
}

TEST_F(ToolOutput, ASlowExitIsNoTimeoutOfTheNextTask) {
  spec_.set_timeout_us(500'000);
  Of("$then = 'hang'");
  const TaskOutcome end = Of("$id");
  EXPECT_EQ(end.status, pb::OK);
  EXPECT_EQ(end.value, "1/2/1");
}

TEST_F(ToolOutput, OutputAboveTheLimitIsCountedAndTheValueArrives) {  // R206
  options_.output_bytes_max = 2'000'000;
  const TaskOutcome end = Of("print STDERR 'x' x 3e6; 1");
  EXPECT_EQ(end.status, pb::OK);
  EXPECT_EQ(end.value, "1");
  EXPECT_EQ(end.out_spill.dropped, 1'000'000u);
  EXPECT_TRUE(rig_->ReadAll(end.out_spill, 1 << 20) == std::string(2'000'000, 'x'));
}

TEST_F(ToolOutput, OutputThatTheDiskRefusesIsCountedAndTheValueArrives) {  // R206
  options_.spill_dir = folder_ / "missing";
  const TaskOutcome end = Of("print STDERR 'x' x 3e6; 1");
  EXPECT_EQ(end.status, pb::OK);
  EXPECT_EQ(end.value, "1");
  EXPECT_EQ(end.out.size() + end.out_spill.dropped, 3'000'000u);
}

TEST_F(ToolOutput, IsLiveOnceTheToolIsReady) {  // R157, R206
  spec_.add_argv("touch 'loads'; await 'loaded'");
  const uint32_t task = Give("print STDERR 'hello'; await 'go'; 1");
  ASSERT_TRUE(Appears("loads"));
  EXPECT_EQ(Peek(task).state(), pb::OutputReply::NOT_RUNNING);
  WriteFile(folder_ / "loaded", "");
  ASSERT_TRUE(WaitUntil([&] { return Peek(task).stdout_bytes() == "hello"; }));
  const pb::OutputReply reply = Peek(task, 2);
  EXPECT_EQ(reply.state(), pb::OutputReply::RUNNING);
  EXPECT_EQ(reply.chunk(), kChunk);
  EXPECT_EQ(reply.attempt(), 1u);
  EXPECT_EQ(reply.stdout_bytes(), "llo");
  EXPECT_EQ(Peek(task + 1).state(), pb::OutputReply::NOT_RUNNING);
  WriteFile(folder_ / "go", "");
  EXPECT_EQ(EndOf(task).out, "hello");
  EXPECT_EQ(Peek(task).state(), pb::OutputReply::NOT_RUNNING);
}

TEST_F(ToolOutput, AToolWithoutTheWishHasNoLiveOutput) {  // R157
  spec_.add_argv("$wishes = ' single'");
  const uint32_t task = Give("hang 'runs'");
  ASSERT_TRUE(Appears("runs"));
  EXPECT_EQ(Peek(task).state(), pb::OutputReply::NO_LIVE_OUTPUT);
}

}  // namespace
}  // namespace fanmill
