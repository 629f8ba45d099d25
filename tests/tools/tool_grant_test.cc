// A tool process has a grant, and holds it also while it is idle.
#include <gmock/gmock.h>

#include <csignal>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "tests/process/executor_rig.h"

namespace fanmill {
namespace {

constexpr uint64_t kToolMib = 1 << 20;

Grant GpuGrant(const std::string& item) { return {.items = {{"gpu", {item}}}}; }
Grant ShareGrant(uint32_t tasks, const std::string& owner = "alice") {
  return {.items = {{"gpu", {"0"}}}, .share = {"gpu", tasks, owner}};
}

class ToolGrant : public ::testing::Test {
 protected:
  ToolGrant() { std::signal(SIGPIPE, SIG_IGN); }

  static ExecutorOptions Options() {
    ExecutorOptions options = Rig::DefaultOptions();
    options.memory_bytes = 100 * kToolMib;
    options.handlers.emplace_back("puppet");
    options.tool.commands["puppet"] = "perl '" FANMILL_PUPPET "'";
    return options;
  }

  // Runs one task. The spec stays, so the batch does not end.
  TaskOutcome Run(uint32_t slot, uint32_t batch, Grant grant, const std::string& task) {
    if (!specs_.contains(batch)) specs_[batch] = std::make_shared<const pb::Spec>(next_spec_);
    const uint32_t index = rig_.next_index++;
    ++rig_.busy;
    rig_.executor->Deliver(RunTasks{slot,
                                    batch,
                                    specs_[batch],
                                    {{kChunk, index, index, 1, task}},
                                    nullptr,
                                    std::make_shared<const Grant>(std::move(grant))});
    EXPECT_TRUE(rig_.AwaitIdle());
    return rig_.ended[index];
  }
  std::string PidIn(uint32_t slot, uint32_t batch, Grant grant) {
    return Run(slot, batch, std::move(grant), "$$").value;
  }
  // Returns a task that answers with the number of these processes that exist.
  static std::string Count(const std::string& pids) { return "kill(0, " + pids + ") + 0"; }

  // The tool takes its time to end, and runs `first` before it is ready.
  static pb::Spec SlowTool(const std::string& first = "") {
    pb::Spec spec =
        ExecSpec({"perl", FANMILL_PUPPET, "$at_end = 'select undef, undef, undef, 0.1'; " + first});
    spec.set_handler("tool");
    return spec;
  }

  pb::Spec next_spec_ = SlowTool();  // for a new batch
  std::map<uint32_t, std::shared_ptr<const pb::Spec>> specs_;
  Rig rig_{3, Options()};
};

TEST_F(ToolGrant, StaysWhileItsGrantIsTheSame) {  // R165
  const std::string first = PidIn(0, 1, GpuGrant("0"));
  EXPECT_NE(PidIn(1, 1, GpuGrant("1")), first);
  EXPECT_EQ(PidIn(0, 1, GpuGrant("0")), first);
  EXPECT_EQ(Run(0, 1, GpuGrant("0"), "$ENV{CUDA_VISIBLE_DEVICES}").value, "0");
  EXPECT_EQ(Run(0, 1, GpuGrant("2"), "$ENV{CUDA_VISIBLE_DEVICES}").value, "2");
}

TEST_F(ToolGrant, EndsBeforeItsItemGoesToAnotherSlotOrBatch) {  // R165
  EXPECT_EQ(Run(1, 1, GpuGrant("0"), Count(PidIn(0, 1, GpuGrant("0")))).value, "0");
  EXPECT_EQ(Run(1, 2, GpuGrant("0"), Count(PidIn(1, 1, GpuGrant("0")))).value, "0");
  const std::string pid = PidIn(1, 2, GpuGrant("0"));
  next_spec_ = ExecSpec({"test", "!", "-e", "/proc/{}"});
  EXPECT_EQ(Run(2, 3, GpuGrant("0"), pid).status, pb::OK);
}

TEST_F(ToolGrant, KeepsItsPlaceOnASharedItemUntilThatIsFull) {  // R242
  const std::string first = PidIn(0, 1, ShareGrant(2));
  const std::string second = PidIn(1, 1, ShareGrant(2));
  EXPECT_EQ(PidIn(0, 1, ShareGrant(2)), first);
  EXPECT_EQ(Run(2, 2, ShareGrant(2), Count(first + ", " + second)).value, "1");
}

TEST_F(ToolGrant, LeavesASharedItemToAnotherOwnerOrFraction) {  // R242
  for (const Grant& other : {ShareGrant(4, "bob"), ShareGrant(3), GpuGrant("0")}) {
    const std::string both = PidIn(0, 1, ShareGrant(4)) + ", " + PidIn(1, 1, ShareGrant(4));
    EXPECT_EQ(Run(2, 2, other, Count(both)).value, "0");
  }
}

TEST_F(ToolGrant, EndsOnlyIfItsMemoryIsNeeded) {  // R165
  const Grant grant{.memory_bytes = 40 * kToolMib, .items = {}};
  const std::string first = PidIn(0, 1, grant);
  const std::string second = PidIn(0, 2, grant);
  EXPECT_EQ(PidIn(0, 1, grant), first);
  EXPECT_EQ(Run(1, 3, grant, Count(first + ", " + second)).value, "1");
}

TEST_F(ToolGrant, IsKilledAboveItsMemory) {  // R166
  const std::string grow = "$x = 'x'; $x x= 60 << 20; hang";
  const auto expect_killed = [](const TaskOutcome& outcome) {
    EXPECT_EQ(outcome.status, pb::SIGNALLED);
    EXPECT_EQ(outcome.code, SIGKILL);
    EXPECT_THAT(outcome.err,
                testing::EndsWith("\nfanmill: killed: it used more than --memory 40M\n"));
  };
  const Grant grant{.memory_bytes = 40 * kToolMib, .items = {}};
  const std::string first = PidIn(0, 1, grant);
  expect_killed(Run(0, 1, grant, grow));
  EXPECT_EQ(Run(0, 1, grant, Count(first)).value, "0");
  next_spec_ = SlowTool(grow);
  expect_killed(Run(0, 2, grant, "1"));
}

TEST_F(ToolGrant, AToolOfTheWorkerCanHaveOnlyCpus) {  // R165
  next_spec_ = HandlerSpec("puppet");
  EXPECT_EQ(Run(0, 1, {.cpus = 2, .items = {}}, "$ENV{OMP_NUM_THREADS}").value, "2");
  EXPECT_EQ(Run(0, 2, {.cpus = 3, .items = {}}, "$ENV{OMP_NUM_THREADS}").value, "3");
  const TaskOutcome refused = Run(0, 3, GpuGrant("0"), "1");
  EXPECT_EQ(refused.status, pb::NOT_STARTED);
  EXPECT_THAT(refused.err, testing::HasSubstr("cannot have --need or --memory"));
}

}  // namespace
}  // namespace fanmill
