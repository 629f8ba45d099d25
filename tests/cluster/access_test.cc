// A cluster keeps its key after the file is gone, and only the owner can read its files.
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

namespace fanmill {
namespace {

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

}  // namespace
}  // namespace fanmill
