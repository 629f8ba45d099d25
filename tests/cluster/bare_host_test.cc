// A host that has a static busybox and nothing else runs tasks with the worker that is sent to it.
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <string>

#include "fleet/hosts/program_folder.h"
#include "tests/cluster/local_cluster.h"

namespace fanmill {
namespace {

TEST(BareHost, RunsTasksWithThePackedWorker) {
  LocalCluster cluster({.workers = 0});
  const std::string root = cluster.folder() + "/root";
  for (const char* folder : {"/bin", "/dev", "/proc", "/tmp"}) {
    std::filesystem::create_directories(root + folder);
  }
  std::error_code error;
  std::filesystem::copy_file("/bin/busybox", root + "/bin/busybox", error);
  const std::string unshare = geteuid() == 0 ? "-m" : "-rm";
  const auto in_root = [&](const std::string& script, const std::vector<std::string>& words) {
    const std::string enter =
        "mount --rbind /dev \"$1/dev\" && mount --rbind /proc \"$1/proc\" && root=$1 && shift && "
        "PATH=$PATH:/usr/sbin && exec chroot \"$root\" /bin/busybox sh -c \"$@\"";
    std::vector<std::string> argv = {
        "/usr/bin/unshare", unshare, "/bin/sh", "-c", enter, "sh", root, script, "sh"};
    argv.insert(argv.end(), words.begin(), words.end());
    return StartCommand(argv, cluster.folder() + "/bare", "");
  };
  if (in_root("exit 42", {}).Wait().exit_code != 42) {
    GTEST_SKIP() << "needs the package busybox-static, and the right to make namespaces";
  }

  const absl::StatusOr<fleet::ProgramFolder> packed =
      fleet::PackWorker(Executable("fanmill-worker"));
  ASSERT_TRUE(packed.ok()) << packed.status();
  std::filesystem::copy_file(packed->archive, root + "/archive");
  cluster.StartAll();
  RunningCommand worker = in_root(
      "busybox --install -s /bin && mkdir '/a host' && cd '/a host' && tar x </archive && cd / && "
      "exec '/a host/start' \"$@\"",
      {"--controller", cluster.address(), "--slots", "2", "--spill-dir", "/tmp", "--no-key"});
  ASSERT_TRUE(cluster.AwaitReadyWorkers(1)) << worker.Err();
  const Finished batch = cluster.Fanmill(
      {"submit", "--wait", "-k", "--cwd", "/", "--", "sh", "-c",
       "echo $0 {} ${LD_LIBRARY_PATH-unset} $(ls / | grep -c lib) $(cat /proc/$PPID/comm)"},
      "1\n2\n");
  EXPECT_EQ(batch.out, "sh 1 unset 0 fanmill-worker\nsh 2 unset 0 fanmill-worker\n") << batch.err;
  LocalCluster::KillHard(worker.process());
}

}  // namespace
}  // namespace fanmill
