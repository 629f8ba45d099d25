// One of two hosts lacks something that the tasks need: all tasks end well on the other one.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "lib/os/process.h"
#include "tests/cluster/local_cluster.h"
#include "tests/os/namespaces.h"

namespace fanmill {
namespace {

using ::testing::HasSubstr;

constexpr int kTaskCount = 300;

int CountOf(const std::string& text, const std::string& what) {
  int count = 0;
  for (size_t at = text.find(what); at != std::string::npos; at = text.find(what, at + 1)) ++count;
  return count;
}

class BadHost : public ::testing::Test {
 protected:
  BadHost() : cluster_({.workers = 1}), tools_(cluster_.folder() + "/tools") {}

  // Both hosts have the folder `tools`; on the second one it is empty.
  void SetUp() override {
    if (!MayMakeNamespaces()) GTEST_SKIP() << kNoNamespaces;
    std::filesystem::create_directories(tools_ + "/data");
    std::ofstream(tools_ + "/mytool") << "#!/bin/sh\nsleep 0.01; echo $1\n";
    std::filesystem::permissions(tools_ + "/mytool", std::filesystem::perms::owner_all);
    cluster_.StartAll();
    const char* const unshare = geteuid() == 0 ? "-mu" : "-rmu";
    auto worker = fleet::ChildProcess::Start(
        {"/usr/bin/unshare", unshare, "/bin/sh", "-c",
         "hostname bad; mount -t tmpfs -o size=256k none \"$1\"; shift; exec \"$@\"", "sh", tools_,
         Executable("fanmill-worker"), "--controller", cluster_.address(), "--slots", "2",
         "--spill-dir", tools_, "--no-key"},
        cluster_.folder() + "/bad.log");
    EXPECT_TRUE(worker.ok()) << worker.status();
    if (worker.ok()) worker_.emplace(*std::move(worker));
    EXPECT_TRUE(cluster_.AwaitReadyWorkers(2));
  }
  ~BadHost() override {
    if (worker_.has_value()) LocalCluster::KillHard(*worker_);
  }

  LocalCluster cluster_;
  const std::string tools_;
  std::optional<fleet::ChildProcess> worker_;
};

TEST_F(BadHost, WithoutTheProgramFailsNoTaskAndIsNamed) {  // R114, R116
  RunningCommand submit =
      cluster_.StartFanmill({"submit", "--wait", "--joblog", cluster_.folder() + "/log", "--array",
                             absl::StrCat("1-", kTaskCount), "--", tools_ + "/mytool"});
  std::string status;
  EXPECT_TRUE(WaitUntil([&] {
    status = cluster_.Fanmill({"status"}).out;
    return status.find("go to other hosts") != std::string::npos;
  })) << status;
  const std::string reason = absl::StrCat("bad: ", tools_, "/mytool: command not found; ");
  EXPECT_THAT(status, HasSubstr(reason));
  const Finished done = submit.Wait();
  EXPECT_EQ(done.exit_code, 0) << done.err;
  EXPECT_THAT(done.err, HasSubstr(reason));
  EXPECT_EQ(CountOf(done.out, "\n"), kTaskCount);
  std::ifstream log(cluster_.folder() + "/log");
  const std::string lines{std::istreambuf_iterator<char>(log), {}};
  EXPECT_EQ(CountOf(lines, absl::StrCat("\t", HostName(), "\t")), kTaskCount) << lines;
  const Finished results = cluster_.Fanmill({"results", "1", "--json"});
  EXPECT_EQ(CountOf(results.out, absl::StrCat("\"host\":\"", HostName(), "\"")), kTaskCount);
}

TEST_F(BadHost, WithoutTheProgramOfAScriptFailsNoTask) {  // R114
  const Finished done =
      cluster_.Fanmill({"submit", "--wait", "--array", absl::StrCat("1-", kTaskCount), "--shell",
                        "--", tools_ + "/mytool {}"});
  EXPECT_EQ(done.exit_code, 0) << done.err;
  EXPECT_EQ(CountOf(done.out, "\n"), kTaskCount);
}

TEST_F(BadHost, WithAFullDiskCutsNoOutput) {  // R147
  const std::vector<std::string> words = {
      "submit", "--wait", "--array", "1-8", "--shell", "--", "head -c 1000000 /dev/zero # {}"};
  const Finished done = cluster_.Fanmill(words);
  EXPECT_EQ(done.exit_code, 0) << done.err;
  EXPECT_EQ(done.out.size(), 8'000'000u);
  LocalCluster::KillHard(cluster_.worker(0));
  const Finished alone = cluster_.Fanmill(words);
  EXPECT_EQ(alone.exit_code, 1);
  EXPECT_THAT(alone.err, HasSubstr("bad: cannot store the task's output in " + tools_ +
                                   ": No space left on device"));
}

TEST_F(BadHost, WithoutTheWorkingDirectoryFailsNoTask) {  // R114
  const Finished done =
      cluster_.Fanmill({"submit", "--wait", "--cwd", tools_ + "/data", "--array",
                        absl::StrCat("1-", kTaskCount), "--shell", "--", "sleep 0.01; echo {}"});
  EXPECT_EQ(done.exit_code, 0) << done.err;
  EXPECT_EQ(CountOf(done.out, "\n"), kTaskCount);
}

TEST_F(BadHost, WhereEveryTaskFailsFailsNoneForGood) {  // R115, R116
  const Finished done = cluster_.Fanmill(
      {"submit", "--wait", "--retries", "3", "--array", absl::StrCat("1-", kTaskCount), "--shell",
       "--", "test $(hostname) != bad || { echo no GPU >&2; exit 1; }; sleep 0.01; echo {}"});
  EXPECT_EQ(done.exit_code, 0) << done.err;
  EXPECT_EQ(CountOf(done.out, "\n"), kTaskCount);
}

}  // namespace
}  // namespace fanmill
