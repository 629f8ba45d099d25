// Several batches on one worker.
#include <gtest/gtest.h>

#include "tests/cluster/batches.h"

namespace fanmill {
namespace {

// R162: the stream would take several minutes. No task ends until two run, which is an equal share.
TEST(Sharing, LongTasksRunBesideAStreamOfShortOnes) {
  LocalCluster cluster({.workers = 1, .slots = 4});
  cluster.StartAll();
  const std::string stream = SubmitSleeps(cluster, 200'000, 5);
  ASSERT_TRUE(AwaitOk(cluster, stream, 100));
  const std::string started = cluster.folder() + "/started";
  const std::string four = Submit(
      cluster,
      {"--array", "1-4", "--env", "STARTED=" + started, "--shell", "--",
       R"(echo {} >>"$STARTED"; until [ $(wc -l <"$STARTED") -ge 2 ]; do sleep 0.05; done)"});
  ASSERT_TRUE(AwaitOk(cluster, four, 4));
  EXPECT_EQ(cluster.Fanmill({"cancel", stream}).exit_code, 0);
  EXPECT_EQ(cluster.Fanmill({"wait", stream}).exit_code, 3);
}

}  // namespace
}  // namespace fanmill
