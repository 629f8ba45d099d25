// Tests the calls of a site's scheduler script, and the script that its jobs run.
#include "fleet/jobs/scheduler.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>

#include "lib/os/subprocess.h"
#include "tests/os/temp_dir.h"

namespace fanmill::fleet {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

class SiteScript : public ::testing::Test {
 protected:
  SiteScript() {
    plan_.kind.name = plan_.script_file = dir_ / "site";
    plan_.cluster = "c";
    plan_.shared = plan_.directory = dir_ / "it's $(here)";
    std::filesystem::create_directories(plan_.JobFolder());
  }

  Scheduler With(const std::string& script, Duration time_max = Seconds(60)) {
    EXPECT_TRUE(WriteExecutable(plan_.script_file, "#!/bin/sh\n" + script + "\n").ok());
    return Scheduler(plan_, nullptr, time_max);
  }
  std::string ListError(const std::string& script) {
    return std::string(With(script).List().status().message());
  }

  // Runs the job as HTCondor does. Its worker prints its arguments and its variables.
  std::string RunJob(const JobShape& shape, const std::vector<std::string>& variables) {
    EXPECT_TRUE(WriteExecutable(dir_ / "start", "#!/bin/sh\necho \"$*\"; /usr/bin/env\n").ok());
    WriteFile(dir_ / "job", RequestOf(plan_, "head:21000", "/absent/start", shape, 2).script);
    return RunProgram({.argv = {"/bin/sh", "job", "7.0", "start", "key"},
                       .directory = dir_ / ".",
                       .variables = variables},
                      Seconds(60))
        .value()
        .errors;
  }

  const TempDir dir_;
  JobPlan plan_;
};

TEST_F(SiteScript, GetsTheOptionsAsTextAndTheTotalsOfAJob) {
  plan_.options = {"a b", "", "$(x) *"};
  plan_.place = {{"CELL", "a=b"}};
  plan_.job_time = Seconds(600);
  EXPECT_EQ(JobPlan::Parse(plan_.Text()).Text(), plan_.Text());
  const Scheduler site = With(R"(printf '[%s]' "$@" "$CELL" $FANMILL_JOB_COUNT $FANMILL_JOB_CPUS \
$FANMILL_JOB_MIB $FANMILL_JOB_GPUS $FANMILL_JOB_SECONDS $FANMILL_JOB_PROGRAM >seen
test -x "$FANMILL_JOB_SCRIPT" && printf 'Welcome\njob was accepted\njob 7.a\r\n')");
  EXPECT_THAT(site.Submit(RequestOf(plan_, "", "/p/start", {3, 1 << 20, 1}, 2), 5).value(),
              ElementsAre("7.a"));
  EXPECT_EQ(ReadFile(plan_.directory + "/seen"),
            "[submit][a b][][$(x) *][a=b][5][6][258][2][600][/p]");
}

TEST_F(SiteScript, FailsIfItSubmitsWithoutAnId) {
  EXPECT_THAT(With("echo 7").Submit({}, 1).status().ToString(), HasSubstr("no job id"));
}

TEST_F(SiteScript, FailsWithAnIdThatCouldBeMoreThanText) {
  for (const std::string id : {"../key", "-rf", ".", "7[1]", "a;b", "$(x)", "*"}) {
    EXPECT_THAT(ListError("echo job 1 running; echo 'job " + id + " running'"),
                HasSubstr("invalid job id"))
        << id;
  }
  EXPECT_TRUE(IsJobId(std::string(200, 'a')));
  EXPECT_FALSE(IsJobId(std::string(201, 'a')));
}

TEST_F(SiteScript, ListsStatesReasonsAndProblems) {
  const ScriptAnswer answer = With(R"(printf 'job 1 waiting - no  room\nproblem 1 held a b\tc d\n'
printf 'job 2 odd n2\njob 3 odd\n')")
                                  .List()
                                  .value();
  ASSERT_EQ(answer.jobs.size(), 3u);
  EXPECT_EQ(answer.jobs[0].node + answer.jobs[0].reason, "no  room");
  EXPECT_EQ(answer.jobs[0].problem, (Problem{"scheduler_held", "a b", "c d"}));
  EXPECT_EQ(answer.jobs[1].phase, JobPhase::kRunning);
  EXPECT_THAT(answer.notices, ElementsAre(HasSubstr("'odd'")));
}

TEST_F(SiteScript, GivesItsLastLinesAfterAFailureOrAFlood) {
  EXPECT_EQ(ListError("echo job 1 running; seq 9 >&2; exit 1"), "list failed: 6; 7; 8; 9");
  EXPECT_EQ(ListError("exit 3"), "the script's list exited with 3, and printed no cause");
  EXPECT_EQ(ListError("echo why >&2; yes"), "list wrote more than 16 MiB: why");
}

TEST_F(SiteScript, IsStoppedAtItsTimeLimit) {
  EXPECT_EQ(With("sleep 600", Millis(50)).List().status().message(),
            "list did not end within 50ms");
}

TEST_F(SiteScript, IsStoppedAtAnInterruption) {
  With("sleep 600");
  EXPECT_EQ(Scheduler(plan_, [] { return true; }).List().status().message(),
            "list was interrupted");
}

TEST_F(SiteScript, CancelsMoreJobsThanFitIntoAVariable) {
  const std::vector<std::string> jobs(1001, std::string(200, 'a'));
  EXPECT_TRUE(With("echo $FANMILL_JOB_IDS | wc -w >>seen").Cancel(jobs).ok());
  EXPECT_EQ(ReadFile(plan_.directory + "/seen"), "500\n500\n1\n");
}

TEST_F(SiteScript, KeepsALogThatTheSchedulerHasLost) {
  EXPECT_EQ(ReadFile(With("echo of $FANMILL_JOB_IDS").FetchLog("7", dir_ / ".")), "of 7\n");
  EXPECT_EQ(ReadFile(With("echo gone; exit 1").FetchLog("7", dir_ / ".")), "of 7\n");
}

TEST_F(SiteScript, AJobOffersOnlyWhatItHasRequested) {
  EXPECT_THAT(RunJob({}, {}),
              AllOf(HasSubstr(" --memory 0 "), HasSubstr(" --slots 1 --name job-7.0\n"),
                    Not(HasSubstr("--lifetime")), Not(HasSubstr("--offer"))));
  EXPECT_THAT(RunJob({3, 1 << 30, 1}, {}),
              AllOf(HasSubstr(" --memory 2G --offer gpu=auto "), HasSubstr(" --slots 6 "),
                    HasSubstr("\nFANMILL_JOB_GPUS=2\n")));
}

TEST_F(SiteScript, AJobDrainsAsLongAsItsSchedulerAllows) {
  EXPECT_THAT(RunJob({}, {}), HasSubstr(" --drain-timeout 5s "));
  EXPECT_THAT(RunJob({}, {"FANMILL_JOB_DRAIN_SECONDS=60"}), HasSubstr(" --drain-timeout 60s "));
}

TEST_F(SiteScript, AJobKeepsItsPathInTheLoginShellOfTheSetup) {
  plan_.worker.setup = "PATH=/setup:$PATH";
  const std::vector<std::string> variables = {"PATH=/an image*:/bin", "HOME=" + dir_ / "."};
  WriteFile(dir_ / ".profile", "PATH=/profile:/bin:/games");
  EXPECT_THAT(RunJob({}, variables),
              AllOf(HasSubstr("\nPATH=/setup:/profile:/an image*:/bin:/profile:/bin:/games\n"),
                    Not(HasSubstr("fanmill_path"))));
  WriteFile(dir_ / ".profile", "PATH='/bin:/an image*:/bin'");
  EXPECT_THAT(RunJob({}, variables), HasSubstr("\nPATH=/setup:/bin:/an image*:/bin\n"));
}

TEST_F(SiteScript, AJobCompletesItsVariablesAndUsesItsOwnDirectory) {
  plan_.variables = {"PATH=/of up", "HOME=/absent"};
  plan_.job_time = Seconds(600);
  const std::string own = std::filesystem::canonical(dir_ / ".");
  const std::string bare = RunJob({}, {"OMP_NUM_THREADS=3", "MKL_NUM_THREADS=3", "GOMAXPROCS=3"});
  for (const std::string& part : std::vector<std::string>{
           "\nPATH=/of up:", "\nHOME=" + own, "\nOMP_NUM_THREADS=1\n", "\nGOMAXPROCS=1\n",
           "\nFANMILL_JOB_END_TIME=", "\nPWD=" + plan_.directory, "\nFANMILL_CACHE=" + own,
           " --key " + own, " --spill-dir=" + own}) {
    EXPECT_THAT(bare, HasSubstr(part));
  }
  EXPECT_THAT(bare, Not(HasSubstr("=3\n")));
  EXPECT_THAT(RunJob({}, {"PATH=/image", "HOME=/h"}),
              AllOf(HasSubstr("\nPATH=/image\n"), HasSubstr("\nHOME=/h\n")));
}

}  // namespace
}  // namespace fanmill::fleet
