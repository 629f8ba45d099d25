// The calls of Slurm's commands. Scripts take their place.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>

#include "cli/fleet/jobs/scheduler.h"
#include "lib/command/shell_quote.h"
#include "tests/os/temp_dir.h"

namespace fanmill::fleet {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::SizeIs;

class SlurmCommands : public ::testing::Test {
 protected:
  // Each command warns, as those of Slurm do about an old slurm.conf.
  void Mock(const std::string& name, const std::string& script) {
    WriteFile(dir_ / name, "#!/bin/sh\necho \"$*\" >>" + ShellQuote(dir_ / "calls") +
                               "\necho 'error: Ignoring ControlMachine' >&2\n" + script + "\n");
    std::filesystem::permissions(dir_ / name, std::filesystem::perms::owner_all);
  }

  const TempDir dir_;
  const Slurm slurm_{"name",
                     {"PATH=" + (dir_ / ".") + ":" + std::getenv("PATH"), "SBATCH_ACCOUNT=x"},
                     {dir_ / "deleted", dir_ / "."}};
  const SlurmJobs jobs_{{"--partition=p1"}, "#!/bin/sh\n", "/100%"};
};

TEST_F(SlurmCommands, SubmitsAnArray) {
  Mock("sbatch", "echo 'Your budget: 5 h'; echo '12;cluster'");
  EXPECT_THAT(slurm_.Submit(jobs_, 2).value(), ElementsAre("12_1", "12_2"));
  EXPECT_THAT(ReadFile(dir_ / "calls"),
              EndsWith("--partition=p1 --parsable --nodes=1 --job-name=name "
                       "--output=/100%%/%A_%a.log --array=1-2\n"));
}

TEST_F(SlurmCommands, SubmitsSingleJobsIfSlurmRefusesArrays) {
  Mock("sbatch",
       "case $* in *--array*) echo 'sbatch: error: Batch job submission failed: Invalid job array "
       "specification' >&2; exit 1;; esac; grep -c . calls");
  EXPECT_THAT(slurm_.Submit(jobs_, 2).value(), ElementsAre("2", "3"));
  EXPECT_THAT(ReadFile(dir_ / "calls"), EndsWith(" --output=/100%%/%j.log\n"));
  EXPECT_THAT(slurm_.Submit(jobs_, 1000).value(), SizeIs(10));
}

TEST_F(SlurmCommands, ReportsTheErrorOfACommandAfterManyWarnings) {
  Mock("sbatch", "seq 1000 >&2; echo 'sbatch: error: invalid partition' >&2; exit 1");
  EXPECT_THAT(std::string(slurm_.Check(jobs_).message()), EndsWith("; invalid partition"));
}

TEST_F(SlurmCommands, GetTheRecordedSettingsAndTheCredentialsOfTheCaller) {
  const char* const names[] = {"SBATCH_ACCOUNT", "SBATCH_WAIT", "SQUEUE_STATES", "SLURM_JWT"};
  for (const char* name : names) setenv(name, "own", 1);
  Mock("sbatch", "env >variables");
  EXPECT_TRUE(slurm_.Check(jobs_).ok());
  for (const char* name : names) unsetenv(name);
  EXPECT_THAT(ReadFile(dir_ / "variables"),
              AllOf(HasSubstr("SBATCH_ACCOUNT=x\n"), HasSubstr("SLURM_JWT=own\n"),
                    Not(HasSubstr("SBATCH_WAIT")), Not(HasSubstr("SQUEUE_STATES"))));
}

TEST_F(SlurmCommands, ListsTheJobsOfAllPartitions) {
  Mock("squeue",
       "printf '%s\\n' 'CLUSTER: a' '7_1|RUNNING|n1|None' '8|PENDING||a|b\tx|y fanmill:cpus=2'");
  const std::vector<Job> queue = slurm_.Queue().value();
  ASSERT_THAT(queue, SizeIs(2));
  EXPECT_EQ(queue[0].node + queue[0].reason, "n1");
  EXPECT_EQ(queue[1].reason, "a|b");
  EXPECT_EQ(queue[1].shape.cpus, 2u);
  EXPECT_THAT(ReadFile(dir_ / "calls"), HasSubstr(" --all "));
}

TEST_F(SlurmCommands, CancelsOnlyTheNamedJobs) {
  Mock("scancel", "");
  EXPECT_TRUE(slurm_.Cancel({}).ok());
  EXPECT_FALSE(std::filesystem::exists(dir_ / "calls"));
  EXPECT_TRUE(slurm_.CancelWaiting({"7_1", "7_2", "8"}).ok());
  EXPECT_THAT(ReadFile(dir_ / "calls"), EndsWith(" --state=PENDING 8 7_[1,2]\n"));
}

TEST_F(SlurmCommands, TakesNoWarningForTheAddressOfANode) {
  Mock("sinfo", "echo 127.0.1.1");
  EXPECT_EQ(slurm_.AddressSeenByNodes().value(), "127.0.0.1");
}

}  // namespace
}  // namespace fanmill::fleet
