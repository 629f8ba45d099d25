// The request for Slurm jobs as a file, and as what sbatch gets.
#include "fleet/jobs/job_plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>

#include "fleet/record/record_file.h"
#include "lib/command/shell_quote.h"
#include "tests/fleet/slurm_rig.h"
#include "tests/os/temp_dir.h"

namespace fanmill::fleet {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

JobPlan MakePlan(const std::string& shared) {
  JobPlan plan;
  plan.cluster = "00c0ffee";
  plan.shared = shared;
  plan.job_time = Seconds(14'400);
  plan.idle_time = Seconds(90);
  plan.workers_max = 20;
  plan.slots = 8;
  plan.options = {"--partition=p1", "--comment=a  b"};
  return plan;
}

struct SlurmJobs {
  std::vector<std::string> options;  // without those that name the job and its log
  std::string script;
};

// Returns what sbatch gets.
SlurmJobs JobsOf(const JobPlan& plan, const std::string& controller, const std::string& program,
                 const JobShape& shape = {}, uint32_t tasks = 1) {
  const SlurmRig rig;
  rig.Mock("sbatch", "cat >script; shift 5; printf '%s\\n' \"$@\" | head -n -5 >options; echo 7");
  EXPECT_TRUE(rig.Slurm(plan).Submit(RequestOf(plan, controller, program, shape, tasks), 1).ok());
  return {RecordLines(rig.dir / "options"), ReadFile(rig.dir / "script")};
}

TEST(JobPlan, IsTheSameAfterItWasRead) {
  JobPlan plan = MakePlan("/home/my user");
  plan.variables = {"SBATCH_ACCOUNT=a\nslots 1"};
  plan.directory = "/a\\n";
  plan.worker = {"module load x\n. 'my env'", {{"--tool", "a=b \"c\""}}};
  const JobPlan read = JobPlan::Parse(plan.Text());
  EXPECT_EQ(read.Text(), plan.Text());
  EXPECT_EQ(read.shared, "/home/my user");
  EXPECT_EQ(read.job_time, plan.job_time);
  EXPECT_EQ(read.options, plan.options);
  EXPECT_EQ(read.variables, plan.variables);
  EXPECT_EQ(read.directory, plan.directory);
  EXPECT_EQ(read.worker.setup, plan.worker.setup);
  EXPECT_EQ(read.worker.options, plan.worker.options);
}

TEST(JobPlan, ReadsTheFileOfAnEarlierVersion) {
  const std::string text =
      "cluster 00c0ffee\nshared /s\ntime 4h\nidle 5m\nworkers 10\nslots 0\nsbatch --comment=a\\n\n";
  EXPECT_EQ(JobPlan::Parse(text).Text(), text);
  EXPECT_THAT(JobPlan::Parse(text).options, ElementsAre("--comment=a\\n"));
}

TEST(JobPlan, LimitsTheTimeOfEachJobAfterTheOptionsOfTheUser) {
  JobPlan plan = MakePlan("/shared");
  plan.job_time = Seconds(301);
  const SlurmJobs jobs = JobsOf(plan, "10.0.0.1:21000", "/p/start");
  EXPECT_THAT(jobs.options,
              ElementsAre("--cpus-per-task=8", "--partition=p1", "--comment=a  b", "--time=6"));
}

std::vector<std::string> OptionsFor(const JobShape& shape, uint32_t tasks,
                                    const std::vector<std::string>& options,
                                    const std::vector<std::string>& variables = {}) {
  JobPlan plan = MakePlan("/shared");
  plan.options = options;
  plan.variables = variables;
  return JobsOf(plan, "10.0.0.1:21000", "/p/start", shape, tasks).options;
}

constexpr JobShape kLargeShape{3, uint64_t{1} << 30, 1};

TEST(JobPlan, RequestsTheShapeForAsManyTasksAsFitIntoTheSlots) {
  const JobPlan plan = MakePlan("/shared");
  EXPECT_EQ(TasksPerJob(plan, kLargeShape), 2u);
  EXPECT_EQ(TasksPerJob(plan, {.cpus = 9}), 1u);
  EXPECT_THAT(OptionsFor(kLargeShape, 2, {}),
              ElementsAre("--cpus-per-task=6", "--mem=2304M", "--gpus-per-node=2",
                          "--comment=fanmill:cpus=3:mem=1G:gpus=1", "--time=240"));
  EXPECT_THAT(JobsOf(plan, "10.0.0.1:21000", "/p/start", kLargeShape, 2).script,
              HasSubstr(" --slots 6 "));
}

TEST(JobPlan, RequestsOneGpuForTheTasksThatShareIt) {
  constexpr JobShape kQuarter{2, uint64_t{1} << 30, 1, 4};
  EXPECT_THAT(OptionsFor(kQuarter, 3, {}),
              ElementsAre("--cpus-per-task=6", "--mem=3328M", "--gpus-per-node=1",
                          "--comment=fanmill:cpus=2:mem=1G:gpus=1:shares=4", "--time=240"));
  EXPECT_EQ(JobShape::InComment(kQuarter.Comment("")), kQuarter);
  JobPlan plan = MakePlan("/shared");
  for (const auto& [slots, tasks] : {std::pair(0u, 4u), {1u, 1u}, {6u, 3u}, {32u, 4u}}) {
    plan.slots = slots;
    EXPECT_EQ(TasksPerJob(plan, kQuarter), tasks) << slots;
  }
  plan.options = {"--gres=gpu:4"};
  EXPECT_EQ(TasksPerJob(plan, kQuarter), 16u);
}

TEST(JobPlan, RequestsNoResourceThatTheUserHasChosen) {
  using Words = std::vector<std::string>;
  const auto requests = [](const char* option, const Words& options, const Words& variables = {}) {
    const Words all = OptionsFor(kLargeShape, 1, options, variables);
    return std::ranges::any_of(all.begin(), all.end() - 2 - std::ssize(options),
                               [option](const auto& word) { return word.starts_with(option); });
  };
  for (const Words& words : {Words{"--mem", "0"}, {"--mem-per-cpu=1G"}, {"--mem-per-g=1G"}}) {
    EXPECT_FALSE(requests("--mem=", words)) << words[0];
  }
  for (const Words& words : {Words{"--gres", "tmp:1,gpu:a100:1"}, {"-G1"}, {"--gpus=1"}}) {
    EXPECT_FALSE(requests("--gpus-per-node=", words)) << words[0];
  }
  for (const Words& words : {Words{"-c", "4"}, {"-vc4"}, {"--cpus-per-gpu=4"}}) {
    EXPECT_FALSE(requests("--cpus-per-task=", words)) << words[0];
  }
  EXPECT_FALSE(requests("--mem=", {}, {"SBATCH_MEM_PER_NODE=4G"}));
  EXPECT_FALSE(requests("--gpus-per-node=", {}, {"SBATCH_GRES=gpu:1"}));
  for (const char* option : {"--cpus-per-task=", "--mem=", "--gpus-per-node="}) {
    EXPECT_TRUE(requests(option, {"--mem-bind=local", "--gres=tmp:1", "-p", "gpu", "-C", "gpu"},
                         {"SBATCH_MEM_BIND=local", "SBATCH_GRES_FLAGS=x", "SBATCH_GPUS="}));
  }
}

TEST(JobPlan, RecordsTheShapeBehindTheCommentOfTheUser) {
  const std::string comment = "a | fanmill:cpus=9 fanmill:cpus=3:mem=1G:gpus=1";
  EXPECT_THAT(OptionsFor(kLargeShape, 1, {"--comm", "a | fanmill:cpus=9"}),
              ::testing::Contains("--comment=" + comment));
  EXPECT_EQ(JobShape::InComment(comment + " site:gpus=7"), kLargeShape);
  for (const char* other :
       {"", "(null)", "fanmill:cpus=0", "fanmill:cpus=2:gpus=x", "fanmill:cpus=2:shares=4",
        "fanmill:cpus=2:gpus=1:shares=0", "fanmill:cpus=2:gpus=1:shares=65"}) {
    EXPECT_TRUE(JobShape::InComment(other).IsPlain()) << other;
  }
}

// Slurm runs it with the variables that are set here.
TEST(JobPlan, ItsScriptBecomesTheWorker) {
  const TempDir dir;
  std::filesystem::create_directories(dir / "it's");
  const std::string program = dir / "it's/start";
  WriteFile(program, "#!/bin/sh\nfor word; do echo \"$word\"; done >\"$OUT\"\n");
  std::filesystem::permissions(program, std::filesystem::perms::owner_all);
  const SlurmJobs jobs = JobsOf(MakePlan(dir / "it's"), "10.0.0.1:21000", program);
  WriteFile(dir / "script", jobs.script);
  const std::string command =
      "SLURM_ARRAY_JOB_ID=7 SLURM_ARRAY_TASK_ID=2 SLURM_CPUS_ON_NODE=16 OUT=" +
      ShellQuote(dir / "out") + " sh " + ShellQuote(dir / "script");
  ASSERT_EQ(std::system(command.c_str()), 0);
  EXPECT_EQ(ReadFile(dir / "out"),
            "--controller\n10.0.0.1:21000\n--idle-timeout\n90s\n--controller-timeout\n10m\n"
            "--drain-timeout\n10s\n--lifetime\n238m\n--time-limit\n4h\n--key\n" +
                (dir / "it's/slurm-00c0ffee/key") + "\n--slots\n8\n--name\nslurm-7_2\n");
}

TEST(JobPlan, AJobOutsideAnArrayRunsTheSetupAndPassesTheWorkersOptions) {
  const TempDir dir;
  WriteFile(dir / "start", "#!/bin/sh\necho \"$PREPARED $*\" >\"$OUT\"\n");
  std::filesystem::permissions(dir / "start", std::filesystem::perms::owner_all);
  JobPlan plan = MakePlan("/shared");
  plan.worker = {"job=other; export PREPARED='it is'", {{"--spill-dir", "/my scratch"}}};
  WriteFile(dir / "script", JobsOf(plan, "10.0.0.1:21000", dir / "start").script);
  const std::string command = "SLURM_ARRAY_JOB_ID= SLURM_JOB_ID=7 OUT=" + ShellQuote(dir / "out") +
                              " sh " + ShellQuote(dir / "script");
  ASSERT_EQ(std::system(command.c_str()), 0);
  EXPECT_THAT(ReadFile(dir / "out"),
              AllOf(StartsWith("it is --controller "), HasSubstr(" --spill-dir /my scratch "),
                    HasSubstr(" --name slurm-7\n")));
}

TEST(JobPlan, AWorkerHasTheSlotsOfTheUserOrOneForEachProcessorOfItsJob) {
  JobPlan plan = MakePlan("/shared");
  EXPECT_THAT(JobsOf(plan, "10.0.0.1:21000", "/p/start").script, HasSubstr(" --slots 8 "));
  plan.slots = 0;
  EXPECT_THAT(JobsOf(plan, "10.0.0.1:21000", "/p/start").script,
              HasSubstr(" --slots \"$SLURM_CPUS_ON_NODE\" "));
}

TEST(JobPlan, PutsTheKeyAndTheWorkerWhereTheNodesSeeThem) {
  const TempDir dir;
  WriteFile(dir / "cluster.key", "secret\n");
  const JobPlan plan = MakePlan(dir / "shared");
  const std::string worker = std::string(FANMILL_BIN_DIR) + "/fanmill-worker";
  const absl::StatusOr<std::string> program = PrepareNodes(plan, dir / "cluster.key", worker);
  ASSERT_TRUE(program.ok()) << program.status();
  EXPECT_EQ(std::system((ShellQuote(*program) + " --version >/dev/null").c_str()), 0);
  EXPECT_EQ(ReadFile(plan.KeyFile()), "secret\n");
  EXPECT_EQ(std::filesystem::status(plan.KeyFile()).permissions(),
            std::filesystem::perms::owner_read | std::filesystem::perms::owner_write);
  EXPECT_THAT(JobsOf(plan, "10.0.0.1:21000", *program).script, Not(HasSubstr("secret")));

  // A cleaner of old files has run.
  std::filesystem::remove(std::filesystem::path(*program).replace_filename("fanmill-worker"));
  EXPECT_EQ(PrepareNodes(plan, dir / "cluster.key", worker).value(), *program);
  EXPECT_EQ(std::system((ShellQuote(*program) + " --version >/dev/null").c_str()), 0);

  // A power cut has left a part of a file.
  std::filesystem::resize_file(std::filesystem::path(*program).replace_filename("fanmill-worker"),
                               1000);
  EXPECT_EQ(PrepareNodes(plan, dir / "cluster.key", worker).value(), *program);
  EXPECT_EQ(std::system((ShellQuote(*program) + " --version >/dev/null").c_str()), 0);
}

TEST(JobPlan, KeepsTheLogsOfTheJobsAndDeletesTheKey) {
  const TempDir dir;
  const JobPlan plan = MakePlan(dir / "shared");
  std::filesystem::create_directories(plan.JobFolder());
  std::filesystem::create_directories(dir / "log");
  WriteFile(plan.KeyFile(), "secret\n");
  WriteFile(plan.LogOf("7_1"), "left\n");
  CloseJobFolder(plan, dir / "log");
  EXPECT_FALSE(std::filesystem::exists(plan.JobFolder()));
  EXPECT_EQ(ReadFile(dir / "log/job-7_1.log"), "left\n");
  EXPECT_EQ(std::distance(std::filesystem::directory_iterator(dir / "log"), {}), 1);
}

TEST(SharedDirectory, NamesItsOptionAndKeepsItsPathInAnError) {
  EXPECT_EQ(MakeSharedDirectory("/dev/null/state directory").message(),
            "could not use the shared directory /dev/null/state directory: not a directory; choose "
            "another directory with --shared DIR");
}

}  // namespace
}  // namespace fanmill::fleet
