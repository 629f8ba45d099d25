// Tasks that must not count as ok, and tasks that run in two places.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <csignal>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>

#include "absl/strings/str_cat.h"
#include "tests/cluster/batches.h"

namespace fanmill {
namespace {

using ::testing::HasSubstr;

std::string WrittenTo(const std::string& path) {
  std::ifstream file(path);
  return {std::istreambuf_iterator<char>(file), {}};
}

// A cluster whose first worker gets the first attempt. The task waits for the file `go-ATTEMPT`,
// writes what it does to `log`, and exits with 0 on SIGTERM.
class OneTask : public ::testing::Test {
 protected:
  OneTask() : cluster_({.workers = 1, .slots = 1}), log_(cluster_.folder() + "/log-of-task") {}

  WorkerProcesses Start(std::vector<std::string> words = {}) {
    cluster_.StartAll();
    const WorkerProcesses first(cluster_.worker(0).pid());
    const std::string script = absl::StrCat(
        "n=$FANMILL_ATTEMPT; cd ", cluster_.folder(), "; echo $$ > pid; exec 3>>", log_,
        "; trap 'echo term $n >&3; exit 0' TERM; echo start $n >&3; "
        "until [ -e go-$n ]; do sleep 0.05; done; echo end $n >&3; echo whole {}");
    words.insert(words.end(), {"--array", "1-1", "--shell", "--", script});
    batch_ = Submit(cluster_, words);
    EXPECT_TRUE(AwaitLog("start 1\n"));
    cluster_.StartWorker();
    return first;
  }
  [[nodiscard]] bool AwaitLog(const std::string& text) {
    return WaitUntil([&] { return WrittenTo(log_) == text; });
  }
  void LetEnd(int attempt) { std::ofstream(absl::StrCat(cluster_.folder(), "/go-", attempt)); }
  void SendTerm(const WorkerProcesses& worker) {
    const pid_t task = std::stoi(WrittenTo(cluster_.folder() + "/pid"));
    for (const pid_t pid : {worker.outer, worker.inner, worker.working, task}) kill(pid, SIGTERM);
  }

  LocalCluster cluster_;
  const std::string log_;
  std::string batch_;
};

TEST_F(OneTask, ThatExitsWithZeroOnItsWorkersSigtermRunsAgain) {  // R66
  SendTerm(Start());
  LetEnd(2);
  const Finished results = cluster_.Fanmill({"results", batch_});
  EXPECT_EQ(results.exit_code, 0) << results.err;
  EXPECT_EQ(results.out, "whole 1\n");
  EXPECT_EQ(WrittenTo(log_), "start 1\nterm 1\nstart 2\nend 2\n");
}

TEST_F(OneTask, KeepsItsResultInADrainThatSignalsNoTask) {  // R103
  kill(Start().outer, SIGTERM);
  ASSERT_TRUE(WaitUntil(
      [&] { return cluster_.Fanmill({"status"}).out.find("draining") != std::string::npos; }));
  LetEnd(1);
  EXPECT_EQ(cluster_.Fanmill({"results", batch_}).out, "whole 1\n");
  EXPECT_EQ(WrittenTo(log_), "start 1\nend 1\n");
}

TEST_F(OneTask, ThatMayNotRunAgainIsLostWithItsWorker) {  // R151
  SendTerm(Start({"--no-rerun"}));
  const Finished results = cluster_.Fanmill({"results", batch_, "--json"});
  EXPECT_EQ(results.exit_code, 1);
  EXPECT_THAT(results.out, HasSubstr("\"status\":\"lost\""));
  EXPECT_THAT(results.out, HasSubstr("--no-rerun forbids a second start"));
  EXPECT_EQ(WrittenTo(log_), "start 1\nterm 1\n");
}

TEST_F(OneTask, HasItsEarlierCopyStoppedWhenTheSilentWorkerReturns) {  // R149
  const WorkerProcesses first = Start();
  kill(first.working, SIGSTOP);
  ASSERT_TRUE(AwaitLog("start 1\nstart 2\n"));
  kill(first.working, SIGCONT);
  ASSERT_TRUE(AwaitLog("start 1\nstart 2\nterm 1\n"));
  LetEnd(2);
  EXPECT_EQ(cluster_.Fanmill({"results", batch_}).out, "whole 1\n");
  EXPECT_EQ(WrittenTo(log_), "start 1\nstart 2\nterm 1\nend 2\n");
}

TEST_F(OneTask, KeepsItsBatchOpenUntilItsLastCopyHasEnded) {  // R148
  const WorkerProcesses first = Start();
  kill(first.working, SIGSTOP);
  ASSERT_TRUE(AwaitLog("start 1\nstart 2\n"));
  const pid_t second = std::stoi(WrittenTo(cluster_.folder() + "/pid"));
  LetEnd(1);
  ASSERT_TRUE(AwaitLog("start 1\nstart 2\nend 1\n"));
  kill(first.working, SIGCONT);
  RunningCommand wait = cluster_.StartFanmill({"wait", batch_});
  std::string status;
  EXPECT_TRUE(WaitUntil([&] {
    status = cluster_.Fanmill({"status"}).out;
    return status.find("waiting for a second copy of a task on worker") != std::string::npos;
  })) << status;
  EXPECT_EQ(kill(second, 0), 0);
  LetEnd(2);
  EXPECT_EQ(wait.Wait().exit_code, 0);
  EXPECT_EQ(WrittenTo(log_), "start 1\nstart 2\nend 1\nend 2\n");
}

TEST(SharedTerm, FromATaskToItsParentEndsAfterAFewAttempts) {  // R66
  LocalCluster cluster({.workers = 1, .slots = 1});
  cluster.StartAll();
  const Finished done = cluster.Fanmill({"submit", "--wait", "--array", "1-1", "--shell", "--",
                                         "kill $PPID; echo {} $FANMILL_ATTEMPT"});
  EXPECT_EQ(done.out, "1 4\n") << done.err;
}

TEST(SharedTerm, VoidsTheAnswerOfATool) {  // R66
  LocalCluster cluster({.workers = 0, .slots = 1});
  cluster.StartAll();
  const std::string pid = cluster.folder() + "/pid";
  const std::string tool = cluster.folder() + "/tool.py";
  std::ofstream(tool) << "import os, signal, sys\n"
                         "signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])\n"
                         "print('ready 1', flush=True)\n"
                         "name = sys.stdin.readline().split()[1]\n"
                         "answer = 'rest' if os.path.exists(sys.argv[1]) else 'half'\n"
                         "if answer == 'half':\n"
                         "    print(os.getpid(), file=open(sys.argv[1], 'w'), flush=True)\n"
                         "    signal.sigwait([signal.SIGTERM])\n"
                         "print('ok', name, 4, end='\\n' + answer, flush=True)\n"
                         "sys.stdin.read()\n";
  const std::vector<std::string> flags = {"--tool", absl::StrCat("t=python3 ", tool, " ", pid)};
  const WorkerProcesses first(cluster.StartWorker(flags).pid());
  const std::string batch = Submit(cluster, {"--array", "1-1", "--handler", "t"});
  ASSERT_TRUE(WaitUntil([&] { return LinesOf(pid) == 1; }));
  for (const pid_t each : {first.outer, first.inner, first.working, std::stoi(WrittenTo(pid))}) {
    kill(each, SIGTERM);
  }
  cluster.StartWorker(flags);
  EXPECT_THAT(cluster.Fanmill({"results", batch}).out, HasSubstr("rest"));
}

}  // namespace
}  // namespace fanmill
