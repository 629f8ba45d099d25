// The calls of Slurm's commands. Scripts take their place.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>

#include "fleet/jobs/scheduler.h"
#include "tests/fleet/slurm_rig.h"

namespace fanmill::fleet {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::SizeIs;

class SlurmCommands : public ::testing::Test, public SlurmRig {
 protected:
  static JobPlan Plan() {
    JobPlan plan;
    plan.variables = {"SBATCH_ACCOUNT=x"};
    plan.options = {"--partition=p1"};
    plan.job_time = Seconds(300);
    return plan;
  }

  const Scheduler slurm_ = Slurm(Plan());
  const JobRequest jobs_ = {};
  ScriptAnswer answer_;
};

TEST_F(SlurmCommands, SubmitsAnArray) {
  Mock("sbatch", "printf '5000\\nwait' >&2; echo 'Your budget: 5 h'; echo '12;cluster'");
  EXPECT_THAT(slurm_.Submit(jobs_, 2).value(), ElementsAre("12_1", "12_2"));
  EXPECT_THAT(ReadFile(dir / "calls"),
              EndsWith("--partition=p1 --time=5 --parsable --nodes=1 --job-name=fanmill-c "
                       "--output=" +
                       (dir / "100%%/slurm-c/%A_%a.log --array=1-2\n")));
}

TEST_F(SlurmCommands, SubmitsSingleJobsIfSlurmRefusesArrays) {
  Mock("sbatch",
       "case $* in *--array*) echo 'sbatch: error: Batch job submission failed: Invalid job array "
       "specification' >&2; exit 1;; esac; grep -c . calls");
  EXPECT_THAT(slurm_.Submit(jobs_, 2).value(), ElementsAre("3", "4"));
  EXPECT_THAT(ReadFile(dir / "calls"), EndsWith("/100%%/slurm-c/%j.log\n"));
  EXPECT_THAT(slurm_.Submit(jobs_, 1000).value(), SizeIs(10));
}

TEST_F(SlurmCommands, ReportsTheErrorOfACommandAfterManyWarnings) {
  Mock("sbatch", "seq 1000 >&2; echo 'sbatch: error: invalid partition' >&2; exit 1");
  EXPECT_THAT(std::string(slurm_.Check(jobs_, answer_).message()), EndsWith("; invalid partition"));
}

TEST_F(SlurmCommands, GetTheRecordedSettingsAndTheCredentialsOfTheCaller) {
  const char* const names[] = {"SBATCH_ACCOUNT", "SBATCH_WAIT", "SQUEUE_STATES", "SLURM_JWT"};
  for (const char* name : names) setenv(name, "own", 1);
  Mock("sbatch", "env >variables");
  EXPECT_TRUE(slurm_.Check(jobs_, answer_).ok());
  for (const char* name : names) unsetenv(name);
  EXPECT_THAT(ReadFile(dir / "variables"),
              AllOf(HasSubstr("SBATCH_ACCOUNT=x\n"), HasSubstr("SLURM_JWT=own\n"),
                    Not(HasSubstr("SBATCH_WAIT")), Not(HasSubstr("SQUEUE_STATES"))));
}

TEST_F(SlurmCommands, ListsTheJobsOfAllPartitions) {
  Mock("squeue",
       "printf '%s\\n' 'CLUSTER: a' '7_1|RUNNING|n1|None' '8|PENDING||a|b\tx|y fanmill:cpus=2'");
  answer_ = slurm_.List().value();
  const std::vector<Job>& queue = answer_.jobs;
  ASSERT_THAT(queue, SizeIs(2));
  EXPECT_EQ(queue[0].node + queue[0].reason, "n1");
  EXPECT_EQ(queue[1].reason, "a|b");
  EXPECT_EQ(answer_.shapes["8"].cpus, 2u);
  EXPECT_THAT(ReadFile(dir / "calls"), HasSubstr(" --all "));
}

TEST_F(SlurmCommands, FailsToListIfSqueueFails) {
  Mock("squeue", "echo 'squeue: error: no controller' >&2; exit 2");
  EXPECT_EQ(slurm_.List().status(),
            absl::FailedPreconditionError("squeue failed: Ignoring ControlMachine; no controller"));
}

TEST_F(SlurmCommands, CancelsOnlyTheNamedJobs) {
  Mock("scancel", "");
  EXPECT_TRUE(slurm_.Cancel({}).ok());
  EXPECT_FALSE(std::filesystem::exists(dir / "calls"));
  EXPECT_TRUE(slurm_.Cancel({"7_1", "7_2", "8"}, true).ok());
  EXPECT_THAT(ReadFile(dir / "calls"), EndsWith(" --state=PENDING 8 7_[1,2]\n"));
}

TEST_F(SlurmCommands, CancelsAllJobsWithoutAList) {
  Mock("scancel", "");
  EXPECT_TRUE(slurm_.CancelAll({"7"}, false).ok());
  EXPECT_THAT(ReadFile(dir / "calls"), ::testing::MatchesRegex("--name=fanmill-c --user=[0-9]+\n"));
}

TEST_F(SlurmCommands, TakesNoWarningForTheAddressOfANode) {
  Mock("sbatch", "");
  EXPECT_TRUE(slurm_.Check(jobs_, answer_).ok());
  JobPlan plan;
  plan.nodes = answer_.nodes;
  EXPECT_EQ(AddressSeenByNodes(plan).value(), "127.0.0.1");
}

}  // namespace
}  // namespace fanmill::fleet
