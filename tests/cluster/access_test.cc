// Who gets into a cluster: keys that outlive their file, other users of the machine, and files that
// only their owner can read.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>

#include "absl/strings/str_cat.h"
#include "lib/net/keys.h"
#include "lib/os/user.h"
#include "tests/cluster/batches.h"
#include "tests/os/own_loopback.h"

namespace fanmill {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

std::string TextIn(const std::string& path) {
  std::ifstream file(path);
  return {std::istreambuf_iterator<char>(file), {}};
}

// `fanmill up` makes a new key each time, also while a worker of the last cluster still runs.
TEST(Access, AWorkersGuardianReportsItsDeathWhenTheKeyFileIsGone) {
  const std::string key = ::testing::TempDir() + absl::StrCat("access-test-key-", getpid());
  ASSERT_TRUE(MakeKeyFile(key).ok());
  LocalCluster cluster({.workers = 1, .key = key});
  cluster.StartAll();
  const WorkerProcesses worker(cluster.worker(0).pid());
  std::filesystem::remove(key);
  kill(worker.working, SIGKILL);
  EXPECT_TRUE(cluster.worker(0).WaitUntilEnded(Seconds(20)));
  EXPECT_THAT(TextIn(cluster.folder() + "/worker-1.log"),
              HasSubstr("ventilator=\"reported\" controller=\"reported\""));
}

TEST(Access, DatabasesAreForTheirOwnerAloneAndTasksKeepTheUmask) {
  const mode_t before = umask(022);
  LocalCluster cluster({.workers = 1});
  cluster.StartAll();
  umask(before);
  const Finished task = cluster.Fanmill({"submit", "--wait", "--shell", "--", "umask #"}, "x\n");
  EXPECT_EQ(task.out, "0022\n") << task.err;
  for (const char* file : {"controller/book.db", "ventilator/manifest.db", "sink/ledger.db"}) {
    struct stat status = {};
    ASSERT_EQ(stat((cluster.folder() + "/state/" + file).c_str(), &status), 0) << file;
    EXPECT_EQ(status.st_mode & 0777, 0600u) << file;
  }
  for (const char* log : {"controller", "ventilator", "sink", "worker-1"}) {
    EXPECT_THAT(TextIn(absl::StrCat(cluster.folder(), "/", log, ".log")),
                HasSubstr("every user of this machine can run commands as " + UserName(geteuid())));
  }
}

// The same words as for the usual address, which is not this test's to use.
TEST(Access, AnotherUsersControllerIsUsedOnlyIfItIsNamed) {
  if (geteuid() != 0) GTEST_SKIP() << "only root can become another user";
  const LocalCluster folder;
  const std::string theirs = folder.folder() + "/theirs";
  const std::string ours = folder.folder() + "/ours";
  for (const std::string& each : {theirs, ours}) std::filesystem::create_directory(each);
  ASSERT_EQ(chmod(folder.folder().c_str(), 0755), 0);
  ASSERT_EQ(chown(theirs.c_str(), 12345, 12345), 0);
  RunningCommand controller =
      StartCommand({"/usr/bin/setpriv", "--reuid=12345", "--regid=12345", "--clear-groups",
                    Executable("fanmill-controller"), "--listen", folder.address(), "--state",
                    theirs + "/state", "--address-file", theirs + "/address"},
                   folder.folder() + "/controller", "");
  ASSERT_TRUE(WaitUntil([&] { return std::filesystem::exists(theirs + "/address"); }))
      << controller.Err();
  std::ofstream(ours + "/address") << folder.address() << "\n";
  const auto run = [&](std::vector<std::string> argv) {
    argv[0] = Executable(argv[0]);
    argv.insert(argv.begin(), {"/usr/bin/env", "FANMILL_STATE=" + ours});
    return StartCommand(argv, folder.folder() + "/command", "").Wait();
  };
  const std::string refused = "the one at " + folder.address() + " belongs to user 12345";
  for (const std::vector<std::string>& argv :
       {std::vector<std::string>{"fanmill", "list"}, {"fanmill-worker"}, {"fanmill-sink"}}) {
    const Finished unnamed = run(argv);
    EXPECT_EQ(unnamed.exit_code, 5) << argv[0];
    EXPECT_THAT(unnamed.err, AllOf(HasSubstr(refused), HasSubstr("To start your own: fanmill up")));
  }
  EXPECT_EQ(run({"fanmill", "--controller", folder.address(), "list"}).exit_code, 0);
  controller.process().Signal(SIGTERM);
  EXPECT_EQ(controller.Wait().exit_code, 0);
}

}  // namespace
}  // namespace fanmill
