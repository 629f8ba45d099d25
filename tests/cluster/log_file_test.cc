// Log files of a whole cluster, as logrotate treats them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <csignal>
#include <filesystem>

#include "tests/cluster/batches.h"
#include "tests/os/temp_dir.h"
#include "tests/process/marked.h"

namespace fanmill {
namespace {

using ::testing::HasSubstr;

bool WritesTo(pid_t pid, const std::string& path) {
  std::error_code error;
  return std::filesystem::read_symlink("/proc/" + std::to_string(pid) + "/fd/2", error) == path;
}

TEST(LogRotation, LetsEachProcessContinueInANewFile) {
  LocalCluster cluster({.workers = 0});
  const auto log = [&](const std::string& name) { return cluster.folder() + "/" + name + ".new"; };
  cluster.StartController({"--log", log("controller")});
  cluster.StartVentilator({"--log", log("ventilator")});
  cluster.StartSink({"--log", log("sink")});
  fleet::ChildProcess& worker = cluster.StartWorker({"--log", log("worker")});
  ASSERT_TRUE(cluster.AwaitReadyWorkers(1));

  const WorkerProcesses three(worker.pid());
  const std::vector<std::pair<std::string, std::vector<pid_t>>> all = {
      {log("controller"), {cluster.controller().pid()}},
      {log("ventilator"), {cluster.ventilator().pid()}},
      {log("sink"), {cluster.sink().pid()}},
      {log("worker"), {three.outer, three.inner, three.working}}};
  for (const auto& [path, pids] : all) {
    std::filesystem::rename(path, path + ".1");
    kill(pids[0], SIGHUP);
    for (const pid_t pid : pids) {
      EXPECT_TRUE(WaitUntil([&] { return WritesTo(pid, path); })) << path << " of " << pid;
    }
    EXPECT_THAT(ReadFile(path + ".1"), HasSubstr("event=started"));
  }
  ExpectWork(cluster);
  worker.Signal(SIGTERM);
  ASSERT_TRUE(worker.WaitUntilEnded(Seconds(20)));
  EXPECT_EQ(worker.exit_code(), 0);
  EXPECT_THAT(ReadFile(log("worker")), HasSubstr("event=left"));
}

}  // namespace
}  // namespace fanmill
