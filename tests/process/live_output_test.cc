// The output of a task can be read while it runs.
#include <string>

#include "tests/os/temp_dir.h"
#include "tests/process/executor_rig.h"

namespace fanmill {
namespace {

class LiveOutputTest : public ::testing::Test {
 protected:
  // Starts a task that runs the script, and then waits for Finish.
  void Start(Rig& rig, const std::string& script) {
    pb::Spec spec = ScriptSpec(script + "; until [ -e go ]; do sleep 0.01; done");
    spec.set_cwd(folder_ / "");
    rig.Run(0, 1, spec);
    request_.set_request(5);
    request_.set_batch(1);
    request_.set_task(1000);
  }
  void Finish(Rig& rig) {
    WriteFile(folder_ / "go", "");
    ASSERT_TRUE(rig.AwaitIdle());
  }

  fanmill::TempDir folder_;
  pb::OutputRequest request_;
};

TEST_F(LiveOutputTest, CopiesBothStreamsFromTheirOffsets) {  // R157
  Rig rig;
  Start(rig, "echo hello; echo oh >&2");
  pb::OutputReply reply;
  ASSERT_TRUE(WaitUntil([&] {
    reply = rig.Peek(0, request_);
    return reply.stdout_bytes() == "hello\n" && reply.stderr_bytes() == "oh\n";
  }));
  EXPECT_EQ(reply.state(), pb::OutputReply::RUNNING);
  EXPECT_EQ(reply.request(), 5u);
  EXPECT_EQ(reply.chunk(), kChunk);
  EXPECT_EQ(reply.attempt(), 1u);
  EXPECT_FALSE(reply.more());
  request_.set_stdout_offset(2);
  request_.set_stderr_offset(UINT64_MAX);
  EXPECT_EQ(rig.Peek(0, request_).stdout_bytes(), "hello\n") << "they are of another attempt";
  request_.set_chunk(kChunk);
  reply = rig.Peek(0, request_);
  EXPECT_EQ(reply.stdout_bytes(), "llo\n");
  EXPECT_EQ(reply.stderr_bytes(), "");
  EXPECT_FALSE(reply.more());
  EXPECT_EQ(rig.Peek(1, request_).state(), pb::OutputReply::NOT_RUNNING);
  pb::OutputRequest of_other = request_;
  of_other.set_task(1001);
  EXPECT_EQ(rig.Peek(0, of_other).state(), pb::OutputReply::NOT_RUNNING);
  Finish(rig);
  EXPECT_EQ(rig.ended.at(0).out, "hello\n");
  EXPECT_EQ(rig.Peek(0, request_).state(), pb::OutputReply::NOT_RUNNING);
}

TEST_F(LiveOutputTest, GivesTheSameBytesAsTheResultOfASpilledOutput) {  // R157
  constexpr size_t kBytes = 5'000'000;
  Rig rig;
  Start(rig, "seq 1000000 | head -c " + std::to_string(kBytes));
  request_.set_chunk(kChunk);
  std::string live;
  ASSERT_TRUE(WaitUntil([&] {
    request_.set_stdout_offset(live.size());
    live += rig.Peek(0, request_).stdout_bytes();
    return live.size() >= kBytes;
  }));
  request_.set_stdout_offset(1);
  const pb::OutputReply reply = rig.Peek(0, request_);
  EXPECT_EQ(reply.stdout_bytes().size(), kLiveOutputBytesMax);
  EXPECT_TRUE(reply.more());
  Finish(rig);
  EXPECT_TRUE(rig.ReadAll(rig.ended.at(0).out_spill, 1 << 20) == live);
}

TEST_F(LiveOutputTest, HasNoneOfATaskThatInheritsItsOutput) {  // R157
  ExecutorOptions options = Rig::DefaultOptions();
  options.output.mode = TaskOutput::Mode::kInherited;
  Rig rig(1, options);
  Start(rig, "true");
  EXPECT_EQ(rig.Peek(0, request_).state(), pb::OutputReply::NO_LIVE_OUTPUT);
  Finish(rig);
}

TEST_F(LiveOutputTest, IsAnsweredByAWorkerWithoutExec) {  // R157
  ExecutorOptions options = Rig::DefaultOptions();
  options.handlers = {"noop"};
  request_.set_request(5);
  const pb::OutputReply reply = Rig(1, options).Peek(0, request_);
  EXPECT_EQ(reply.state(), pb::OutputReply::NOT_RUNNING);
  EXPECT_EQ(reply.request(), 5u);
}

}  // namespace
}  // namespace fanmill
