#include "lib/command/task_environment.h"

#include <gmock/gmock.h>

namespace fanmill {
namespace {

using ::testing::ElementsAre;

v1::Spec SpecWithCaller(const std::vector<std::string>& entries) {
  v1::Spec spec;
  spec.mutable_caller_env()->Assign(entries.begin(), entries.end());
  return spec;
}

TEST(TaskEnvironment, LeavesOutWhatTheHostOrTheSpecHasSet) {  // R200
  v1::Spec spec =
      SpecWithCaller({"A=1", "HOME=/me", "SET_UP=1", "NAMED=1", "KEY=same", "SLURM_X=1"});
  spec.add_env("NAMED=2");
  AddCallerVariables({"A=0", "FANMILL_SETUP_VARIABLES=X SET_UP "}, {"KEY=same"}, spec);
  EXPECT_THAT(spec.env(), ElementsAre("A=1", "SLURM_X=1", "NAMED=2"));
  EXPECT_THAT(spec.weak_env(), ElementsAre("SLURM_X=1"));
}

TEST(TaskEnvironment, KeepsTheValuesOfTheImageOfAPod) {  // R200
  v1::Spec spec = SpecWithCaller({"A=1", "B=1", "PATH=/mine", "LD_LIBRARY_PATH=/mine"});
  AddCallerVariables({"A=0", "FANMILL_WORKER_IMAGE=lab"}, {}, spec);
  EXPECT_THAT(spec.env(), ElementsAre("B=1"));
}

TEST(TaskEnvironment, DropsTheShellOfUpOnlyForAWholeEnvironment) {  // R200
  const std::vector<std::string> worker = {
      "OLD=1",
      "HOME=/host",
      "CUDA_VISIBLE_DEVICES=",
      "SET_UP=1",
      "JOB=1",
      "FANMILL_SHELL_VARIABLES=OLD HOME CUDA_VISIBLE_DEVICES SET_UP",
      "FANMILL_SETUP_VARIABLES=SET_UP"};
  EXPECT_THAT(WorkerVariablesFor(SpecWithCaller({"PATH=/mine"}), worker),
              ElementsAre("HOME=/host", "CUDA_VISIBLE_DEVICES=", "SET_UP=1", "JOB=1"));
  EXPECT_EQ(WorkerVariablesFor(SpecWithCaller({"A=1"}), worker).front(), "OLD=1");
}

}  // namespace
}  // namespace fanmill
