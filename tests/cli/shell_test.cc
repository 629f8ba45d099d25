// What fanmill run makes of shells, and of processes that outlive their task.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "tests/cli/run_fixture.h"

namespace fanmill {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::StartsWith;
using Words = std::vector<std::string>;

class Shells : public Run {
 protected:
  static bool ShIsDash() { return std::filesystem::canonical("/bin/sh").filename() == "dash"; }
};

TEST_F(Shells, SetsidIsATaskLikeAnyOther) {
  const std::string script = "sleep 0.1; echo done $1; exit 3";
  for (const Words& command : {Words{"setsid", "sh", "-c", script, "sh"},
                               Words{"env", "A=1", "nice", "setsid", "sh", "-c", script, "sh"},
                               Words{"--shell", "exec setsid sh -c '" + script + "' sh"}}) {
    Words words = command;
    words.insert(words.end(), {":::", "a"});
    const Finished run = Of(words);
    EXPECT_EQ(run.exit_code, 1);
    EXPECT_EQ(run.out, "done a\n") << command[0];
    EXPECT_THAT(run.err, HasSubstr("task 1: exit code 3"));
  }
}

// Waits until the shell's last background process has become a sleep. Without -a, grep takes each
// argument for a line.
const std::string kUntilItSleeps = "until grep -aq ^sleep /proc/$!/cmdline; do :; done; ";

TEST_F(Shells, NamesWhatItKillsAtItsEnd) {
  const Finished run =
      Of({"--shell", "setsid sleep 100{} >/dev/null 2>&1 & " + kUntilItSleeps, ":::", "1"});
  EXPECT_EQ(run.exit_code, 0) << run.err;
  EXPECT_EQ(run.err, "fanmill: killed 1 process that task 1 had left running: sleep 1001\n");
}

TEST_F(Shells, NamesWhatItKillsWhenItStopsEarly) {
  const Finished run =
      Of({"-j1", "--halt", "soon,fail=1", "--shell",
          "setsid sleep 100{} >/dev/null 2>&1 & " + kUntilItSleeps + "exit 1", ":::", "1", "2"});
  EXPECT_EQ(run.exit_code, 3);
  EXPECT_THAT(run.err, HasSubstr("killed 1 process that task 1 had left running: sleep 1001\n"));
}

// Task 1 has started a sleep when the reader exits, and still runs.
TEST_F(Shells, DoNotLeaveWhatARunningTaskHasStarted) {
  const std::string pid = folder_ + "/pid";
  const std::string task = "if [ {} = 1 ]; then sleep 1000 & echo $! > " + pid +
                           "; wait; fi; until [ -s " + pid + " ]; do sleep 0.01; done; echo {}";
  const std::string typed = "(echo 1; yes 2) | \"$0\" run -j2 --shell \"$1\" | head -n1";
  const Finished run =
      StartCommand({"/bin/sh", "-c", typed, Executable("fanmill"), task}, folder_ + "/typed", "")
          .Wait();
  EXPECT_EQ(run.out, "2\n");
  EXPECT_THAT(run.err, Not(HasSubstr("had left running")));
}

TEST_F(Shells, CountsTasksWhoseBackgroundProcessesWereKilled) {
  const Finished run =
      Of({"--grace", "50ms", "--shell", "sleep 100{} & " + kUntilItSleeps, ":::", "1", "2"});
  EXPECT_EQ(run.exit_code, 0);
  EXPECT_THAT(run.err, AllOf(HasSubstr("in the background, which were killed after --grace: sleep "
                                       "1002. Let the task wait for them"),
                             HasSubstr("fanmill: 2 tasks left processes in the background, which "
                                       "were killed after --grace: tasks 1, 2\n"),
                             Not(HasSubstr("had left running"))));
}

TEST_F(Shells, KeepsTheErrorOfATaskApartFromTheNoteOnItsProcesses) {  // R141
  const Finished run =
      Of({"--grace", "50ms", "--shell", "seq {} | head -c -1 >&2; sleep 1000 & exit 3", ":::", "0",
          "7", "200000"});
  EXPECT_THAT(run.err,
              AllOf(HasSubstr("task 1: exit code 3\n"), HasSubstr("task 2: exit code 3: 7\n"),
                    HasSubstr("task 3: exit code 3: 200000\n"),
                    HasSubstr("\n7\nfanmill: this task"), HasSubstr("3 tasks left processes")));
}

TEST_F(Shells, DoesNotTakeTheOutputOfATaskForANote) {  // R141
  const std::string words = "fanmill: this task left processes in the background";
  EXPECT_EQ(Of({"--shell", "echo {} >&2", ":::", words}).err, words + "\n");
  EXPECT_THAT(Of({"--shell", "echo {} >&2; false", ":::", "x; its last lines:\n  | a\nbad"}).err,
              HasSubstr("exit code 1: bad\n"));
}

TEST_F(Shells, RefusesARedirectionThatShTakesForAnAmpersand) {
  if (!ShIsDash()) GTEST_SKIP() << "/bin/sh may be a bash";
  const std::string why =
      "contains &>, which only bash understands: /bin/sh would run the command in the background, "
      "and its output and exit code would be lost. Write > FILE 2>&1, or use bash: bash -c '...' "
      "bash\n";
  const std::string touch = "touch " + folder_ + "/ran; ";
  const Finished script = Of({"--shell", touch + "ls {} &> log", ":::", "a"});
  EXPECT_EQ(script.exit_code, 2);
  EXPECT_EQ(script.err, "fanmill: COMMAND " + why);
  const Finished jobs = Of({}, touch + "ls nosuch &> log\n");
  EXPECT_EQ(jobs.exit_code, 2);
  EXPECT_THAT(jobs.err, StartsWith("fanmill: line 1 of stdin: the command " + why));
  EXPECT_EQ(Of({"nice", "sh", "-c", touch + "ls &>> log", "sh", ":::", "a"}).exit_code, 2);
  EXPECT_EQ(Of({"-I%", "sh", "-c", "%"}, touch + "ls nosuch &> log\n").exit_code, 2);
  EXPECT_FALSE(Exists("ran"));
  EXPECT_EQ(Of({"bash", "-c", "echo {} &> " + folder_ + "/log", "bash", ":::", "a"}).exit_code, 0);
  EXPECT_EQ(TextOf("log"), "a\n");
}

TEST_F(Shells, SaysThatItIsNoBash) {
  if (!ShIsDash()) GTEST_SKIP() << "/bin/sh may be a bash";
  for (const std::string script : {"[[ {} == a ]]", "source {}", "x={}; echo ${x^^}",
                                   "set -o posix; echo {}", "echo {} |& cat", "cat <(echo {})"}) {
    EXPECT_THAT(Of({"--shell", script, ":::", "a"}).err,
                HasSubstr(" (/bin/sh is not bash here; to use bash: bash -c '...' bash)"))
        << script;
  }
}

TEST_F(Shells, CalculatesWithNumbersAlone) {
  const Finished run = Of({"-k", "--shell", "echo $(( {} + 1 ))", ":::", "1", "-7", "x[$(id)]"});
  EXPECT_EQ(run.exit_code, 1);
  EXPECT_EQ(run.out, "2\n-6\n");
  EXPECT_THAT(run.err, HasSubstr("task 3: could not start: cannot start the task: COMMAND puts "
                                 "'x[$(id)]' inside $(( )), where the shell could run it as code"));
}

TEST_F(Shells, AreMissedWhereTheirSignsAreArguments) {
  const Finished run = Of({"echo", "{}", "&&", "date", ":::", "a"});
  EXPECT_EQ(run.out, "a && date\n");
  EXPECT_EQ(run.err,
            "fanmill: no shell runs COMMAND, so && is one of its arguments. To use a shell, put "
            "all of COMMAND in quotes: --shell '...'\n");
  EXPECT_THAT(Of({"echo", "a > b; c | d", "|", ";", ":::", "a"}).err, IsEmpty());
  EXPECT_THAT(Of({"echo", "ssh", "node1", "cd", "x", "&&", "ls", ":::", "a"}).err, IsEmpty())
      << "a shell on node1 runs it";
}

TEST_F(Shells, ScriptsSeeThePathThatWasTyped) {
  std::ofstream(folder_ + "/job") << "#!/bin/sh\necho \"$0\"\n";
  std::ofstream(folder_ + "/bare") << "echo \"$0\"\n";
  for (const std::string job : {"job", "bare"}) {
    ASSERT_EQ(chmod((folder_ + "/" + job).c_str(), 0755), 0);
    EXPECT_EQ(Of({"--cwd", folder_, "./" + job, ":::", "a"}).out, "./" + job + "\n");
    EXPECT_EQ(Of({folder_ + "/" + job, ":::", "a"}).out, folder_ + "/" + job + "\n");
  }
}

TEST_F(Shells, HaveTheLimitOfOpenFilesThatFanmillHad) {
  rlimit before{};
  ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &before), 0);
  rlimit lower = before;
  lower.rlim_cur = 300;
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &lower), 0);
  const Finished run = Of({"--shell", "ulimit -Sn; ulimit -Hn #", ":::", "a"});
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &before), 0);
  EXPECT_THAT(run.out, StartsWith("300\n"));
  EXPECT_NE(run.out, "300\n300\n");
}

}  // namespace
}  // namespace fanmill
