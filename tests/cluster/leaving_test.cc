// Workers that come late and leave early, and clusters that are shut down.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>

#include "tests/cluster/batches.h"
#include "tests/os/own_loopback.h"
#include "tests/process/marked.h"

namespace fanmill {
namespace {

using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using ::testing::Not;

TEST(Coming, ALateWorkerGetsWork) {
  LocalCluster cluster({.workers = 1, .slots = 1});
  cluster.StartAll();
  const std::string batch = SubmitSleeps(cluster, 150, 20);
  ASSERT_TRUE(AwaitOk(cluster, batch, 1));
  cluster.StartWorker();
  EXPECT_EQ(ExpectEachOnce(cluster, batch, 150), (std::set<int>{1, 2}));
}

// R100, R103: no task is started twice, so what ran was let end, and what did not was given back.
TEST(Leaving, AWorkerThatDrainsEndsWhatRunsAndReturnsTheRest) {
  constexpr int kTasks = 30;
  LocalCluster cluster({.workers = 2, .slots = 2});
  cluster.StartAll();
  const std::string begun = cluster.folder() + "/begun";
  const std::string ended = cluster.folder() + "/ended";
  const std::string batch =
      Submit(cluster, {"--array", "1-" + std::to_string(kTasks), "--shell", "--",
                       "echo {} >> " + begun + "; sleep 0.1; echo {} >> " + ended});
  ASSERT_TRUE(WaitUntil([&] { return LinesOf(ended) >= 6; }));
  cluster.worker(0).Signal(SIGTERM);
  ASSERT_TRUE(cluster.worker(0).WaitUntilEnded(Seconds(20)));
  EXPECT_EQ(cluster.worker(0).exit_code(), 0) << cluster.worker(0).LastLines(20);
  EXPECT_LT(LinesOf(ended), kTasks) << "it left after the batch";
  ExpectEachOnce(cluster, batch, kTasks);
  EXPECT_EQ(LinesOf(begun), kTasks);
  EXPECT_EQ(LinesOf(ended), kTasks);
}

// R103
TEST(Leaving, ASecondSignalKills) {
  LocalCluster cluster({.workers = 1, .slots = 1});
  cluster.StartAll();
  const std::string begun = cluster.folder() + "/begun";
  const std::string batch =
      Submit(cluster, {"--array", "1-3", "--shell", "--",
                       ": {}; test -e " + begun + " || { echo {} > " + begun + "; sleep 1000; }"});
  ASSERT_TRUE(WaitUntil([&] { return LinesOf(begun) == 1; }));
  cluster.worker(0).Signal(SIGTERM);
  ASSERT_TRUE(WaitUntil([&] {
    return cluster.worker(0).LastLines(50).find("second signal") != std::string::npos;
  })) << cluster.worker(0).LastLines(50);
  EXPECT_TRUE(cluster.worker(0).Running()) << "it waits for the task that runs";
  cluster.worker(0).Signal(SIGINT);
  ASSERT_TRUE(cluster.worker(0).WaitUntilEnded(Seconds(20)));
  EXPECT_EQ(cluster.worker(0).exit_code(), 128 + SIGINT);
  cluster.StartWorker();
  ExpectEachOnce(cluster, batch, 3);
}

// R131: no task is started twice.
TEST(Drain, EndsOneWorkerAfterItsRunningTasks) {
  constexpr int kTasks = 30;
  LocalCluster cluster({.workers = 1, .slots = 2});
  cluster.StartAll();
  cluster.StartWorker();
  ASSERT_TRUE(cluster.AwaitReadyWorkers(2));
  const std::string begun = cluster.folder() + "/begun";
  const std::string ended = cluster.folder() + "/ended";
  const std::string batch =
      Submit(cluster, {"--array", "1-" + std::to_string(kTasks), "--shell", "--",
                       "echo {} >> " + begun + "; sleep 0.1; echo {} >> " + ended});
  ASSERT_TRUE(WaitUntil([&] { return LinesOf(ended) >= 6; }));
  const Finished drain = cluster.Fanmill({"drain", "worker-2"});
  EXPECT_EQ(drain.exit_code, 0) << drain.err;
  EXPECT_THAT(drain.err,
              HasSubstr("worker 2 (worker-2) confirmed that it and its tasks have stopped"));
  ASSERT_TRUE(cluster.worker(1).WaitUntilEnded(Seconds(20)));
  EXPECT_EQ(cluster.worker(1).exit_code(), 0) << cluster.worker(1).LastLines(20);
  EXPECT_LT(LinesOf(ended), kTasks) << "it left after the batch";
  ExpectEachOnce(cluster, batch, kTasks);
  EXPECT_EQ(LinesOf(begun), kTasks);
}

// R131
TEST(Drain, NowStopsRunningTasksAndTheyRunAgainElsewhere) {
  LocalCluster cluster({.workers = 1, .slots = 1});
  cluster.StartAll();
  const std::string begun = cluster.folder() + "/begun";
  const std::string batch =
      Submit(cluster, {"--array", "1-3", "--shell", "--",
                       ": {}; test -e " + begun + " || { echo {} > " + begun + "; sleep 1000; }"});
  ASSERT_TRUE(WaitUntil([&] { return LinesOf(begun) == 1; }));
  RunningCommand patient = cluster.StartFanmill({"drain", "1"});
  ASSERT_TRUE(WaitUntil([&] {
    return cluster.Fanmill({"status"}).out.find("worker         1  draining") != std::string::npos;
  })) << cluster.Fanmill({"status"}).out;
  EXPECT_THAT(cluster.Fanmill({"status", "--json"}).out, HasSubstr("\"draining\":true"));
  const Finished now = cluster.Fanmill({"drain", "1", "--now"});
  EXPECT_EQ(now.exit_code, 0) << now.err;
  const Finished waited = patient.Wait();
  EXPECT_EQ(waited.exit_code, 0) << waited.err;
  EXPECT_THAT(waited.err,
              HasSubstr("batch 1 will wait: no other ready worker has the handler 'exec'"));
  cluster.StartWorker();
  ExpectEachOnce(cluster, batch, 3);
}

TEST(Drain, ReportsItsWorkerAsUnconfirmedAndSparesAnotherAfterARestore) {
  LocalCluster cluster({.workers = 0, .slots = 1});
  const std::string state = cluster.folder() + "/state";
  cluster.StartController();
  LocalCluster::KillHard(cluster.controller());
  std::filesystem::copy(state, state + ".old", std::filesystem::copy_options::recursive);
  cluster.StartAll();
  cluster.StartWorker();
  const std::string begun = cluster.folder() + "/begun";
  Submit(cluster, {"--array", "1-1", "--shell", "--", "echo {} > " + begun + "; sleep 1000"});
  ASSERT_TRUE(WaitUntil([&] { return LinesOf(begun) == 1; }));
  RunningCommand drain = cluster.StartFanmill({"drain", "1"});
  ASSERT_TRUE(WaitUntil(
      [&] { return cluster.Fanmill({"status"}).out.find("draining") != std::string::npos; }));

  drain.process().Signal(SIGSTOP);
  for (auto* part :
       {&cluster.controller(), &cluster.ventilator(), &cluster.sink(), &cluster.worker(0)}) {
    LocalCluster::KillHard(*part);
  }
  std::filesystem::remove_all(state);
  std::filesystem::rename(state + ".old", state);
  ASSERT_TRUE(WaitUntil([&] { return cluster.Processes().size() <= 1; }));
  cluster.StartAll();
  cluster.StartWorker();
  ASSERT_TRUE(cluster.AwaitReadyWorkers(1));
  drain.process().Signal(SIGCONT);

  const Finished drained = drain.Wait();
  EXPECT_EQ(drained.exit_code, 6) << drained.err;
  EXPECT_THAT(drained.err, HasSubstr("worker 1 (worker-1) did NOT confirm"));
  EXPECT_THAT(cluster.Fanmill({"status"}).out, ContainsRegex("worker +1 +ready"));
}

TEST(Drain, StrikesTheHostOffTheRecordOfItsOwnClusterAlone) {
  LocalCluster cluster({.workers = 2});
  cluster.StartAll();
  const std::string state = cluster.folder() + "/own";
  std::filesystem::create_directory(state);
  std::filesystem::permissions(state, std::filesystem::perms::owner_all);
  const auto hosts_after_drain = [&](const std::string& recorded, const std::string& worker) {
    std::ofstream(state + "/address") << recorded << "\n";
    std::ofstream(state + "/hosts") << "worker-1\nworker-2\nother\n";
    setenv("FANMILL_STATE", state.c_str(), 1);
    const Finished drain = cluster.Fanmill({"drain", worker});
    unsetenv("FANMILL_STATE");
    EXPECT_EQ(drain.exit_code, 0) << drain.err;
    std::ifstream hosts(state + "/hosts");
    return std::string(std::istreambuf_iterator<char>(hosts), {});
  };
  EXPECT_EQ(hosts_after_drain(cluster.address(), "worker-1"), "worker-2\nother\n");
  EXPECT_EQ(hosts_after_drain(OwnLoopback(1) + ":1", "worker-2"), "worker-1\nworker-2\nother\n");
}

TEST(Drain, NamesAWorkerThatIsNotThereAndDrainsNone) {
  LocalCluster cluster({.workers = 1});
  cluster.StartAll();
  const Finished wrong = cluster.Fanmill({"drain", "1", "nod\x1b[1m"});
  EXPECT_EQ(wrong.exit_code, 2);
  EXPECT_THAT(wrong.err,
              HasSubstr("there is no worker 'nod\\x1b[1m'; to see all workers: fanmill status"));
  EXPECT_THAT(cluster.Fanmill({"status"}).out, HasSubstr("worker         1  ready"));
}

// R66: as systemd stops a service by default. Without retries, a failure would be final.
TEST(Leaving, ASigtermToEachProcessFailsNoTask) {
  LocalCluster cluster({.workers = 0, .slots = 2});
  cluster.StartAll();
  const Mark hit("FANMILL_TEST_HIT");
  setenv("FANMILL_TEST_HIT", hit.entry().c_str() + hit.entry().find('=') + 1, 1);
  fleet::ChildProcess& worker = cluster.StartWorker();
  unsetenv("FANMILL_TEST_HIT");
  ASSERT_TRUE(cluster.AwaitReadyWorkers(1));
  const std::string begun = cluster.folder() + "/begun";
  const std::string batch = Submit(cluster, {"--array", "1-2", "--shell", "--",
                                             "echo {} >> " + begun + "; test $(wc -l < " + begun +
                                                 ") -gt 2 || exec sleep 1000"});
  // During its exec, a process shows no environment and would miss the signal.
  const auto sleeps = [](pid_t pid) {
    std::string name;
    std::ifstream("/proc/" + std::to_string(pid) + "/comm") >> name;
    return name == "sleep";
  };
  std::vector<pid_t> all;
  ASSERT_TRUE(WaitUntil([&] {
    all = hit.Bearers();
    return std::ranges::count_if(all, sleeps) == 2;
  }));
  for (const pid_t pid : all) kill(pid, SIGTERM);
  ASSERT_TRUE(worker.WaitUntilEnded(Seconds(20)));
  EXPECT_EQ(worker.exit_code(), 0) << worker.LastLines(20);
  cluster.StartWorker();
  ExpectEachOnce(cluster, batch, 2);
}

// R130
TEST(Leaving, AWorkerThatIsIdleLeaves) {
  LocalCluster cluster({.workers = 0, .slots = 1});
  cluster.StartAll();
  fleet::ChildProcess& worker = cluster.StartWorker({"--idle-timeout", "500ms"});
  ASSERT_TRUE(worker.WaitUntilEnded(Seconds(20)));
  EXPECT_EQ(worker.exit_code(), 0);
  EXPECT_THAT(worker.LastLines(20), HasSubstr("no task for 500ms (--idle-timeout)"));
}

// R130
TEST(Leaving, AWorkerThatLostItsClusterStopsItsTasksAndLeaves) {
  LocalCluster cluster({.workers = 0, .slots = 1});
  cluster.StartAll();
  fleet::ChildProcess& worker = cluster.StartWorker({"--controller-timeout", "2s"});
  const std::string begun = cluster.folder() + "/begun";
  Submit(cluster, {"--array", "1-1", "--shell", "--", "echo {} >> " + begun + "; exec sleep 1000"});
  ASSERT_TRUE(WaitUntil([&] { return LinesOf(begun) == 1; }));
  LocalCluster::KillHard(cluster.controller());
  LocalCluster::KillHard(cluster.ventilator());
  LocalCluster::KillHard(cluster.sink());
  ASSERT_TRUE(worker.WaitUntilEnded(Seconds(20)));
  EXPECT_EQ(worker.exit_code(), 5);
  EXPECT_THAT(worker.LastLines(20), HasSubstr("(--controller-timeout)"));
  EXPECT_TRUE(cluster.Processes().empty());
}

// R130, R35
TEST(Leaving, TasksThatOutliveTheDrainTimeoutRunElsewhere) {
  LocalCluster cluster({.workers = 0, .slots = 1});
  cluster.StartAll();
  fleet::ChildProcess& worker = cluster.StartWorker({"--drain-timeout", "300ms"});
  const std::string begun = cluster.folder() + "/begun";
  const std::string batch = Submit(
      cluster, {"--array", "1-1", "--shell", "--",
                ": {}; test -e " + begun + " || { echo x > " + begun + "; exec sleep 1000; }"});
  ASSERT_TRUE(WaitUntil([&] { return LinesOf(begun) == 1; }));
  worker.Signal(SIGTERM);
  ASSERT_TRUE(worker.WaitUntilEnded(Seconds(20)));
  EXPECT_EQ(worker.exit_code(), 0);
  cluster.StartWorker();
  ExpectEachOnce(cluster, batch, 1);
}

// R92: also on a worker where nothing of the batch is in a slot any more.
TEST(Cancel, EndsWhatEndedTasksLeftBehindBeforeItIsConfirmed) {
  const Mark left("FANMILL_TEST_LEFT");
  LocalCluster cluster({.workers = 2, .slots = 1});
  cluster.StartAll();
  // Returns when the one that is left behind is in a session of its own.
  const std::string leave = "x=$(" + left.entry() +
                            " setsid sh -c 'trap \"\" TERM; exec >/dev/null 2>&1; "
                            "while :; do sleep 1000; done' &)";
  const std::string batch = Submit(
      cluster, {"--array", "1-2", "--shell", "--", "test {} = 2 && exec sleep 1000; " + leave});
  ASSERT_TRUE(AwaitOk(cluster, batch, 1));
  ASSERT_TRUE(WaitUntil([&] { return left.Bearers().size() == 2; })) << left.Bearers().size();
  ASSERT_EQ(cluster.Fanmill({"cancel", batch}).exit_code, 0);
  EXPECT_EQ(cluster.Fanmill({"wait", batch}).exit_code, 3);
  EXPECT_EQ(left.Bearers().size(), 0u) << "its receipts are there";
}

// R92: what stands still confirms nothing, and its tasks are still there.
TEST(Cancel, NamesAWorkerThatIsSilentAndSoDoesAShutdown) {
  const Mark left("FANMILL_TEST_LEFT");
  LocalCluster cluster({.workers = 2, .slots = 1});
  cluster.StartAll();
  const WorkerProcesses still(cluster.worker(0).pid());
  const std::string batch =
      Submit(cluster, {"--array", "1-2", "--shell", "--", left.entry() + " sleep 1000; : {}"});
  ASSERT_TRUE(WaitUntil([&] { return left.Bearers().size() == 2; })) << left.Bearers().size();
  for (const pid_t pid : {still.outer, still.inner, still.working}) kill(pid, SIGSTOP);
  for (const std::vector<std::string>& words :
       {std::vector<std::string>{"cancel", batch}, {"cancel", batch}, {"shutdown", "--now"}}) {
    const Finished told = cluster.Fanmill(words);
    EXPECT_EQ(told.exit_code, 6) << words[0];
    EXPECT_THAT(told.err,
                ContainsRegex("worker [12] \\(.*\\) did NOT confirm that .* has stopped "
                              "\\(last message .* ago\\); its tasks may still be running"))
        << words[0];
    EXPECT_THAT(told.err, Not(HasSubstr("is cancelled: all its processes have stopped")))
        << words[0];
    EXPECT_EQ(left.Bearers().size(), 1u) << "this is why";
  }
  kill(still.working, SIGKILL);
  for (const pid_t pid : {still.outer, still.inner}) kill(pid, SIGCONT);
  EXPECT_TRUE(WaitUntil([&] { return left.Bearers().empty(); })) << "its guardian ends it";
}

void ExpectGoneAfterShutdown(LocalCluster& cluster, std::vector<std::string> words) {
  const Finished shutdown = cluster.Fanmill(words);
  EXPECT_EQ(shutdown.exit_code, 0) << shutdown.err;
  EXPECT_THAT(shutdown.err, Not(HasSubstr("NOT confirm")));
  EXPECT_TRUE(WaitUntil([&] { return cluster.Processes().empty(); })) << "a process is left";
}

// R100, R102
TEST(Shutdown, LeavesNoProcess) {
  LocalCluster cluster;
  cluster.StartAll();
  const std::string ended = cluster.folder() + "/ended";
  Submit(cluster, {"--array", "1-40", "--shell", "--", "sleep 0.05; echo {} >> " + ended});
  ASSERT_TRUE(WaitUntil([&] { return LinesOf(ended) >= 4; }));
  ExpectGoneAfterShutdown(cluster, {"shutdown"});
  EXPECT_LT(LinesOf(ended), 40) << "it waits for tasks that run, not for those that wait";
}

// R101, R102
TEST(Shutdown, NowStopsWhatRunsToo) {
  LocalCluster cluster;
  cluster.StartAll();
  const std::string begun = cluster.folder() + "/begun";
  Submit(cluster, {"--array", "1-10", "--shell", "--", "echo {} >> " + begun + "; sleep 1000"});
  ASSERT_TRUE(WaitUntil([&] { return LinesOf(begun) == 4; }));
  ExpectGoneAfterShutdown(cluster, {"shutdown", "--now"});
}

// R104: its guardian has said so.
TEST(Shutdown, DoesNotWaitForAWorkerThatWasKilledBefore) {
  for (const auto victim : {&WorkerProcesses::working, &WorkerProcesses::outer}) {
    LocalCluster cluster;
    cluster.StartAll();
    kill(WorkerProcesses(cluster.worker(0).pid()).*victim, SIGKILL);
    ASSERT_TRUE(cluster.AwaitReadyWorkers(1));
    ExpectGoneAfterShutdown(cluster, {"shutdown"});
  }
}

}  // namespace
}  // namespace fanmill
