// Data that an earlier version stored opens whole. format-1.tar.gz has the state directory of a
// cluster and of two runs, all of them killed: batch 1 with 20 tasks of which number 7 failed;
// batch 2 with two outputs of 100,000 bytes; batch 3 with 11 of 30 tasks done; run 1, of which task
// 4 failed; run 2 with 2 of 6 tasks done.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>

#include "tests/cluster/batches.h"

namespace fanmill {
namespace {

using ::testing::HasSubstr;

class StoredData : public ::testing::Test {
 protected:
  StoredData() {
    const std::string unpacked = cluster_.folder() + "/unpack";
    const Finished tar =
        StartCommand({"tar", "-xzf", FANMILL_FORMAT_1, "-C", cluster_.folder()}, unpacked, "")
            .Wait();
    EXPECT_EQ(tar.exit_code, 0) << tar.err;
    setenv("FANMILL_STATE", (cluster_.folder() + "/state").c_str(), 1);
  }
  ~StoredData() override { unsetenv("FANMILL_STATE"); }

  LocalCluster cluster_;
};

TEST_F(StoredData, OfAClusterHasEveryResultAndLetsItsBatchGoOn) {
  cluster_.StartAll();
  const Finished first = cluster_.Fanmill({"results", "1"});
  EXPECT_EQ(first.exit_code, 1) << first.err;
  EXPECT_EQ(std::count(first.out.begin(), first.out.end(), '\n'), 20);
  const Finished tagged = cluster_.Fanmill({"results", "1", "--tag"});
  EXPECT_EQ(tagged.exit_code, 5);
  EXPECT_THAT(tagged.err, HasSubstr("are not stored: it ended under an older version"));
  const Finished logged =
      cluster_.Fanmill({"results", "1", "--joblog", cluster_.folder() + "/log"});
  EXPECT_EQ(logged.out, first.out);
  EXPECT_THAT(logged.err, HasSubstr("have no start time"));
  EXPECT_THAT(logged.err, HasSubstr("Continuing without values"));
  const Finished large = cluster_.Fanmill({"results", "2"});
  EXPECT_EQ(std::count(large.out.begin(), large.out.end(), '1'), 100'000);
  EXPECT_EQ(std::count(large.out.begin(), large.out.end(), '2'), 100'000);
  EXPECT_EQ(cluster_.Fanmill({"wait", "3"}).exit_code, 0);
  EXPECT_THAT(cluster_.Fanmill({"results", "3", "-k", "--tag"}).out,
              HasSubstr("1\t1 squared is 1\n2\t2 squared is 4\n"));
  const Finished half = cluster_.Fanmill({"results", "3"});
  for (int i = 1; i <= 30; ++i) {
    const std::string line = std::to_string(i) + " squared is " + std::to_string(i * i) + "\n";
    EXPECT_THAT("\n" + half.out, HasSubstr("\n" + line));
  }
  EXPECT_EQ(cluster_.Fanmill({"verify", "--state", cluster_.folder() + "/state"}).exit_code, 0);
}

TEST_F(StoredData, OfARunGoesOnWhereItWas) {
  EXPECT_EQ(cluster_.Fanmill({"continue", "2"}).out, "part 3\npart 4\npart 5\npart 6\n");
  const Finished failed = cluster_.Fanmill({"continue", "1", "--failed"});
  EXPECT_EQ(failed.exit_code, 1);
  EXPECT_THAT(failed.err, HasSubstr("task 4"));
}

}  // namespace
}  // namespace fanmill
