// A command finds its grant in its variables.
#include "worker/exec/grant.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "tests/process/executor_rig.h"

namespace fanmill {
namespace {

// Returns the variables for grants that a task gets, in one line.
std::string GrantVariables(const Variables& worker, const Variables& batch,
                           std::optional<Grant> grant) {
  ExecutorOptions options = Rig::DefaultOptions();
  options.environment.insert(options.environment.end(), worker.begin(), worker.end());
  Rig rig(1, options);
  pb::Spec spec = ScriptSpec("echo $(env | grep -E '_CPUS|^OMP|RESOURCE|_SHARE_|VISIBLE' | sort)");
  for (const std::string& entry : batch) spec.add_env(entry);
  if (grant.has_value()) rig.grant = std::make_shared<const Grant>(*std::move(grant));
  return rig.RunOne(spec).out;
}

TEST(GrantTest, ATaskWithoutNeedsSeesNoChange) {  // R165
  const Variables worker = {"CUDA_VISIBLE_DEVICES=0,1", "OMP_NUM_THREADS=9"};
  const std::string same = "CUDA_VISIBLE_DEVICES=0,1 OMP_NUM_THREADS=9\n";
  EXPECT_EQ(GrantVariables(worker, {}, std::nullopt), same);
  EXPECT_EQ(GrantVariables(worker, {}, Grant{.memory_bytes = 1 << 30, .items = {}}), same);
}

TEST(GrantTest, OnlyTheBatchOverridesTheCpus) {  // R165
  EXPECT_EQ(GrantVariables({"OMP_NUM_THREADS=9"}, {}, Grant{.cpus = 4, .items = {}}),
            "FANMILL_CPUS=4 OMP_NUM_THREADS=4\n");
  EXPECT_EQ(GrantVariables({}, {"OMP_NUM_THREADS=2"}, Grant{.cpus = 4, .items = {}}),
            "FANMILL_CPUS=4 OMP_NUM_THREADS=2\n");
}

TEST(GrantTest, APinnedTaskHasOneThreadUnlessTheBatchSetsAnotherCount) {  // R165
  const Grant pinned{.items = {}, .pinned = {0}};
  EXPECT_NE(GrantVariables({"OMP_NUM_THREADS=9"}, {}, pinned).find("OMP_NUM_THREADS=1\n"),
            std::string::npos);
  EXPECT_NE(GrantVariables({}, {"OMP_NUM_THREADS=2"}, pinned).find("OMP_NUM_THREADS=2\n"),
            std::string::npos);
}

TEST(GrantTest, TheItemsWinOverAllOtherVariables) {  // R165
  const Grant grant{.items = {{"gpu", {"1", "3"}}, {"my_licence", {"a"}}}};
  const Variables caller = {"CUDA_VISIBLE_DEVICES=7", "ROCR_VISIBLE_DEVICES=7"};
  const std::string own = "FANMILL_RESOURCE_GPU=1,3 FANMILL_RESOURCE_MY_LICENCE=a";
  EXPECT_EQ(GrantVariables({}, caller, grant), "CUDA_VISIBLE_DEVICES=1,3 " + own + "\n");
  EXPECT_EQ(GrantVariables({"ROCR_VISIBLE_DEVICES=1,2,3"}, caller, grant),
            own + " ROCR_VISIBLE_DEVICES=1,3\n");
}

TEST(GrantTest, OnlyASharedItemHasAFraction) {  // R242
  const Grant grant{.items = {{"a", {"x"}}, {"b", {"y"}}}, .share = {"a", 6}};
  EXPECT_EQ(GrantVariables({"FANMILL_SHARE_B=0.5"}, {"FANMILL_SHARE_A=1"}, grant),
            "FANMILL_RESOURCE_A=x FANMILL_RESOURCE_B=y FANMILL_SHARE_A=0.166666\n");
}

TEST(GrantTest, ATaskRunsAlthoughItsCpusAreGone) {  // R243
  Rig rig;
  const std::string unpinned = rig.RunOne(ScriptSpec("env -u OMP_NUM_THREADS nproc")).out;
  rig.grant = std::make_shared<const Grant>(Grant{.items = {}, .pinned = {60'000}});
  EXPECT_EQ(rig.RunOne(ScriptSpec("env -u OMP_NUM_THREADS nproc")).out, unpinned);
}

TEST(GrantTest, ASlotKeepsItsItemsUntilAllProcessesOfATimedOutTaskAreGone) {  // R165
  const Mark mark;
  Rig rig;
  rig.grant = std::make_shared<const Grant>(Grant{.items = {{"gpu", {"0"}}}});
  pb::Spec spec = Marked(ScriptSpec("setsid sleep 999 & sleep 999"), mark);
  spec.set_timeout_us(200'000);
  EXPECT_EQ(rig.RunOne(spec).status, pb::TIMED_OUT);
  EXPECT_TRUE(mark.Bearers().empty());
}

}  // namespace
}  // namespace fanmill
