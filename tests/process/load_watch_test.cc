// The executor measures the load of real commands and tools while they run. R271
#include "lib/os/kin.h"
#include "tests/process/executor_rig.h"
#include "worker/process/load_samples.h"
#include "worker/process/usable_cpus.h"

namespace fanmill {
namespace {

class MeasuredLoad : public testing::Test {
 protected:
  void SetUp() override {
    if (!ParseSchedstat(ReadProc("/proc/self/schedstat"))) GTEST_SKIP() << "no schedstat";
  }
  static ExecutorOptions Options() {
    ExecutorOptions options = Rig::DefaultOptions();
    options.measures_load = true;
    return options;
  }
  // Runs the batch twice on one CPU.
  void Crowd(uint32_t batch, const pb::Spec& spec) {
    rig_.grant =
        std::make_shared<Grant>(Grant{.cpus = 1, .items = {}, .pinned = {AffinityMask().at(0)}});
    for (const uint32_t slot : {0, 1}) rig_.Run(slot, batch, spec);
  }
  // Returns true once five figures of the batch in a row have a wait for a CPU, or have none.
  bool AwaitFigures(uint32_t batch, bool waits) {
    return rig_.Await([&] {
      int in_a_row = 0;
      for (const auto& [number, load] : rig_.loads) {
        if (number != batch || !load.has_cpu_wait_us()) continue;
        in_a_row = (load.cpu_wait_us() > 0) == waits ? in_a_row + 1 : 0;
      }
      return in_a_row >= 5;
    });
  }

  Rig rig_{3, Options()};
};

TEST_F(MeasuredLoad, ChildrenOfAShellWaitButASleeperBesideThemDoesNot) {  // R271
  Crowd(1, ExecSpec({"sh", "-c", "while :; do :; done & wait"}));
  rig_.Run(2, 2, ExecSpec({"sleep", "1000"}));
  EXPECT_TRUE(AwaitFigures(1, true));
  EXPECT_TRUE(AwaitFigures(2, false));
}

TEST_F(MeasuredLoad, ToolsWaitToo) {  // R271
  pb::Spec spec = ExecSpec({"sh", "-c", "echo ready 1; read task; while :; do :; done"});
  spec.set_handler("tool");
  Crowd(1, spec);
  EXPECT_TRUE(AwaitFigures(1, true));
}

TEST(AttemptSampler, ReadsALimitedNumberOfThreadsAndOnlyItsOwnChildren) {
  Rig rig;
  rig.Run(0, 1,
          ExecSpec({"perl", "-e",
                    "fork or last for 0.." + std::to_string(kSampledThreadsMax) + "; sleep"}));
  const auto child = [&rig] { return rig.table.slot(0).Get().pid; };
  ASSERT_TRUE(WaitUntil([&] { return ChildrenOf(child()).size() > kSampledThreadsMax; }));
  EXPECT_EQ(AttemptSampler().Sample(child()).threads, kSampledThreadsMax);
  EXPECT_EQ(AttemptSampler().Sample(getpid()).threads, 0u);
}

}  // namespace
}  // namespace fanmill
