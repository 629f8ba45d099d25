// Tools through the real commands: fanmill run, and a cluster.
#include <gmock/gmock.h>

#include "tests/cli/run_fixture.h"
#include "tests/os/temp_dir.h"

namespace fanmill {
namespace {

using ::testing::HasSubstr;
using Arguments = std::vector<std::string>;
using RunTool = Run;

constexpr char kPuppetOfWorker[] = "puppet=perl '" FANMILL_PUPPET "'";

Arguments WithPuppet(Arguments options) {
  options.insert(options.end(), {"--tool", "perl", FANMILL_PUPPET});
  return options;
}

TEST_F(RunTool, PrintsEachValueAsALineAndTheLogOnStderr) {
  const Finished run =
      Of(WithPuppet({"-k", "-j1"}), "1\nqq(2\\n)\n''\n$at_end = q(warn qq(bye\\n)); 4\n");
  EXPECT_EQ(run.exit_code, 0);
  EXPECT_EQ(run.out, "1\n2\n\n4\n");
  EXPECT_EQ(run.err, "bye\n");
}

TEST_F(RunTool, PrintsTheOutputOfATaskBeforeItsValue) {  // R206
  Arguments words = WithPuppet({"-k"});
  words.emplace_back("$wishes = ' output'");
  const Finished run = Of(words,
                          "warn qq(a\\n); 1\nprint STDERR 'b'; 2\nwarn qq(c\\n); die\n"
                          "print STDERR 'd' x 3e6; 4\n5\n");
  EXPECT_TRUE(run.out == "a\n1\nb\n2\nc\n" + std::string(3'000'000, 'd') + "\n4\n5\n");
}

TEST_F(RunTool, ResultFilesHaveTheExactBytes) {
  const Finished run =
      Of(WithPuppet({"--results", folder_ + "/r"}), "qq(a\\0\\xff)\ndie qq(no\\n)\n");
  EXPECT_EQ(run.exit_code, 1);
  EXPECT_EQ(TextOf("r/000/000001.out"), std::string("a\0\xff", 3));
  EXPECT_EQ(TextOf("r/000/000002.err"), "no\n");
  EXPECT_THAT(run.err, HasSubstr("task 2: exit code 7: no"));
}

TEST_F(RunTool, TheJoblogAndTheSummaryShowTheValueOfATask) {
  const Finished run = Of(WithPuppet({"--joblog", folder_ + "/log"}), "100 + 23\ndie qq(no)\n");
  EXPECT_THAT(TextOf("log"), HasSubstr("\t3\t0\t0\t'100 + 23'\n"));
  EXPECT_THAT(run.err, HasSubstr(" 'die qq(no)'\n"));
}

TEST_F(RunTool, SlowTasksAmongQuickOnesSpreadOverTheSlotsAndRunOnce) {  // R46
  std::string tasks;
  for (int i = 0; i < 2000; ++i) tasks += i / 100 == 10 ? "slow()\n" : "1\n";
  Arguments words = WithPuppet({"-j2"});
  // These tasks are slow until both slots have run one.
  words.push_back("chdir '" + folder_ + "'; sub slow { touch 'runs'; touch $ENV{FANMILL_SLOT}; " +
                  "-e 1 && -e 2 or select undef, undef, undef, 0.05 }");
  EXPECT_EQ(Of(words, tasks).exit_code, 0);
  EXPECT_TRUE(Exists("1") && Exists("2"));
  EXPECT_EQ(TextOf("runs"), std::string(100, 'x'));
}

TEST_F(RunTool, AToolMayExitAfterEachTaskWithoutAMessageOrAFurtherAttempt) {
  const std::string awaits_next = "vec($in, 0, 1) = 1; select $in, undef, undef, undef";
  for (const std::string& before_exit : {std::string(), awaits_next, std::string("<STDIN>")}) {
    Arguments words = WithPuppet({"-j2"});
    words.emplace_back("$wishes = ' output'");
    std::string tasks, attempts;
    for (int i = 0; i < 100; ++i) {
      tasks += "$then = q(" + before_exit + "; exit); $id =~ s|.*/||r\n";
      attempts += "1\n";
    }
    const Finished run = Of(words, tasks);
    EXPECT_EQ(run.out, attempts) << before_exit;
    EXPECT_EQ(run.err, "") << before_exit;
  }
}

TEST_F(RunTool, AFailIsRetriedByItsCode) {
  EXPECT_EQ(Of(WithPuppet({"--retries", "1", "--retry-on", "7"}), "$id =~ /2$/ ? $id : die\n").out,
            "1/1/2\n");
}

TEST_F(RunTool, SeveralValuesArriveAsJson) {
  const auto values = [this](Arguments words, const std::string& input,
                             const Arguments& lists = {}) {
    words.insert(
        words.end(),
        {"-k", "--tool", "perl", "-e",
         R"($| = 1; print "ready 1\n"; while (<>) { s/task/ok/; read STDIN, $v, (split)[2]; print $_ . $v })"});
    words.insert(words.end(), lists.begin(), lists.end());
    const Finished run = Of(words, input);
    return run.out + run.err;
  };
  EXPECT_EQ(values({"--csv"}, "a,\"b\"\"\n\"\n"), "[\"a\",\"b\\\"\\n\"]\n");
  EXPECT_EQ(values({"--csv", "--header", "--expect", "{t}"}, "\xef\xbb\xbfx,t\r\n01,2\r\n"),
            "{\"x\":\"01\",\"t\":\"2\"}\n");
  EXPECT_EQ(values({"--jsonl"}, "{\"a\": 1.10}\n[1]\n\"\\u0000\"\n"),
            "{\"a\": 1.10}\n[1]\n\"\\u0000\"\n");
  EXPECT_EQ(values({"-n2", "--array", "1-3"}, ""), "[\"1\",\"2\"]\n[\"3\"]\n");
  EXPECT_EQ(values({"--array", "7-7"}, ""), "7\n");
  EXPECT_EQ(values({"--dry-run"}, "", {":::", "a", ":::", "1"}), "[\"a\",\"1\"]\n");
  EXPECT_THAT(values({"--csv"}, "caf\xe9,1\n"),
              HasSubstr("line 1 of stdin: the value 'caf\\xe9' is not UTF-8"));
  EXPECT_THAT(values({"--csv", "--header"}, "a,a\n1,2\n"),
              HasSubstr("several columns have the name 'a'"));
}

TEST_F(RunTool, WrongUsageIsRefusedBeforeAnythingRuns) {
  for (const auto& [words, text] : std::vector<std::pair<Arguments, std::string>>{
           {{"--tool"}, "--tool needs COMMAND"},
           {{"--tool", "no-such-tool"}, "no-such-tool: command not found"},
           {{"--tool", "cat", "{.}.txt"}, "COMMAND has no placeholders"},
           {{"--tool", "--timeout", "200%", "cat"}, "a tool needs a duration"},
           {{"--tool", "-u", "cat"}, "not with --handler or --tool"}}) {
    const Finished run = Of(words, "1\n");
    EXPECT_EQ(run.exit_code, 2) << text;
    EXPECT_THAT(run.err, HasSubstr(text));
  }
}

TEST_F(RunTool, TheBatchSetsTheTimeForAStart) {
  EXPECT_THAT(Of({"--tool-start-timeout", "50ms", "--tool", "cat", ":::", "1"}).err,
              HasSubstr("task 1: could not start: tool 'cat' did not write 'ready 1' within 50ms"));
}

TEST(ClusterTool, ABatchWaitsForItsHandlerAndListsTheOthers) {
  LocalCluster cluster({.workers = 1});
  cluster.StartAll();
  RunningCommand submit =
      cluster.StartFanmill({"submit", "--wait", "--handler", "puppet"}, "6 * 7\n");
  EXPECT_TRUE(WaitUntil([&] {
    return submit.Err().find("the workers offer exec, noop, sleep, tool") != std::string::npos;
  }));
  cluster.StartWorker({"--tool", kPuppetOfWorker, "--handler", "puppet"});
  EXPECT_EQ(submit.Wait().out, "42\n");
  EXPECT_EQ(cluster.Fanmill({"results", "1"}).out, "42\n");
  EXPECT_EQ(cluster.Fanmill({"results", "1", "--tag"}).out, "6 * 7\t42\n");
  EXPECT_THAT(cluster.Fanmill({"submit", "--handler", "pupet"}, "1\n").err,
              HasSubstr("the workers offer exec, noop, puppet, sleep, tool"));
}

TEST(ClusterTool, TheToolOfABatchEndsWithItsBatch) {
  LocalCluster cluster({.workers = 1, .slots = 1});
  cluster.StartAll();
  const Arguments submit =
      WithPuppet({"submit", "--wait", "--cwd", cluster.folder(), "--env", "A=5"});
  for (const std::string ends : {"x", "xx"}) {
    EXPECT_EQ(cluster.Fanmill(submit, "$at_end = q(touch 'ends'); ++$ENV{A}\n").out, "6\n");
    EXPECT_TRUE(WaitUntil([&] { return ReadFile(cluster.folder() + "/ends") == ends; }));
  }
}

TEST(ClusterTool, LogsFollowsTheOutputOfATaskAndPrintsItOnce) {  // R206
  LocalCluster cluster({.workers = 1, .slots = 1});
  cluster.StartAll();
  Arguments submit = WithPuppet({"submit", "--cwd", cluster.folder()});
  submit.emplace_back("$wishes = ' output'");
  cluster.Fanmill(submit, "print STDERR 'one'; await 'go'; print STDERR ' two'; 42\n");
  RunningCommand logs = cluster.StartFanmill({"logs", "-f", "1.1"});
  ASSERT_TRUE(WaitUntil([&] { return logs.Out() == "one"; }));
  EXPECT_EQ(cluster.Fanmill({"logs", "1.1"}).out, "one");
  WriteFile(cluster.folder() + "/go", "");
  const Finished followed = logs.Wait();
  EXPECT_EQ(followed.out, "one two\n42\n");
  EXPECT_THAT(followed.err, testing::Not(HasSubstr("no live output")));
}

TEST(ClusterTool, SingleTasksThatWaitForEachOtherAllStartAfterManyQuickOnes) {
  LocalCluster cluster({.workers = 3, .slots = 2});
  cluster.StartAll();
  Arguments submit = WithPuppet({"submit", "--wait", "--cwd", cluster.folder()});
  submit.emplace_back("$wishes = ' single stay'");
  std::string tasks;
  for (int i = 0; i < 500; ++i) tasks += "1\n";
  for (int i = 0; i < 6; ++i) tasks += "touch 'in'; touch 'all' if (-s 'in') == 6; await 'all'\n";
  EXPECT_EQ(cluster.Fanmill(submit, tasks).exit_code, 0);
  EXPECT_EQ(ReadFile(cluster.folder() + "/in"), "xxxxxx");
}

TEST(ClusterTool, AToolThatStartsNowhereFailsAllTasksWithItsLastLines) {
#ifdef __SANITIZE_THREAD__
  const std::string tasks = "2000";  // with more, the sink is slower than its lease
#else
  const std::string tasks = "50000";
#endif
  LocalCluster cluster({.workers = 1});
  cluster.StartAll();
  const Finished submit = cluster.Fanmill(
      {"submit", "--wait", "--array", "1-" + tasks, "--tool", "--shell", "echo no model; exit 3"});
  EXPECT_EQ(submit.exit_code, 1);
  EXPECT_THAT(submit.err,
              testing::AllOf(HasSubstr(tasks + " of " + tasks),
                             HasSubstr("exited with code 3 before"), HasSubstr("| no model\n")));
}

TEST(ClusterTool, AKilledWorkerLeavesNoToolAndLosesNoTask) {
  LocalCluster cluster({.workers = 1, .slots = 1});
  cluster.StartAll();
  RunningCommand submit =
      cluster.StartFanmill(WithPuppet({"submit", "--wait", "-k", "--cwd", cluster.folder()}),
                           "1\n-e 'pid' or system(qq(echo $$ > pid)), hang; 2\n3\n");
  const std::string pid = cluster.folder() + "/pid";
  ASSERT_TRUE(WaitUntil([&] { return ReadFile(pid).ends_with('\n'); }));
  LocalCluster::KillHard(cluster.worker(0));
  EXPECT_TRUE(WaitUntil([&] { return IsDead(std::stoi(ReadFile(pid))); }));
  cluster.StartWorker();
  EXPECT_EQ(submit.Wait().out, "1\n2\n3\n");
}

}  // namespace
}  // namespace fanmill
