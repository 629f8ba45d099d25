// More results than the sink may keep: commands show the reason and the remedy.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>

#include "tests/cluster/batches.h"

namespace fanmill {
namespace {

using ::testing::ContainsRegex;
using ::testing::HasSubstr;

TEST(FullSink, HasALimitWithinLimits) {
  LocalCluster cluster;
  for (const char* bytes : {"16777215", "1099511627777", "much", "-1"}) {
    const Finished refused =
        StartCommand({Executable("fanmill-sink"), "--disk", bytes}, cluster.folder() + "/sink", "")
            .Wait();
    EXPECT_EQ(refused.exit_code, 2) << bytes;
    EXPECT_THAT(refused.err, HasSubstr("from 16M to 1T")) << bytes;
  }
}

// R65, R68
TEST(FullSink, IsNamedToWhoeverWaitsAndHasRoomAgainAfterACancelAndAPrune) {
  LocalCluster cluster;
  cluster.StartController();
  cluster.StartVentilator();
  cluster.StartSink({"--disk", "16M"});
  cluster.StartWorker();
  ASSERT_TRUE(cluster.AwaitReadyWorkers(1));
  const std::string why = "of --disk 16 MiB). Batch 1 uses ";
  ASSERT_EQ(Submit(cluster, {"--array", "1-500", "--shell", "--", ": {}; head -c 60000 /dev/zero"}),
            "1");
  RunningCommand wait = cluster.StartFanmill({"wait", "1"});
  ASSERT_TRUE(WaitUntil([&] { return wait.Err().find(why) != std::string::npos; })) << wait.Err();
  EXPECT_THAT(cluster.Fanmill({"status", "1"}).out, HasSubstr(why));
  EXPECT_EQ(cluster.Fanmill({"cancel", "1"}).exit_code, 0);
  EXPECT_EQ(wait.Wait().exit_code, 3);
  EXPECT_EQ(cluster.Fanmill({"prune", "1"}).exit_code, 0);
  ExpectWork(cluster);
}

// R68
TEST(FullSink, KeepsUnreadResultsAndContinuesWhenTheyAreRead) {
  LocalCluster cluster;
  cluster.StartController();
  cluster.StartVentilator();
  cluster.StartSink({"--disk", "16M"});
  cluster.StartWorker();
  const std::string task = ": {}; head -c 1000000 /dev/zero";
  ASSERT_EQ(Submit(cluster, {"--array", "1-10", "--shell", "--", task}), "1");
  ASSERT_EQ(cluster.Fanmill({"wait", "1"}).exit_code, 0);
  ASSERT_EQ(Submit(cluster, {"--array", "1-9", "--shell", "--", task}), "2");
  RunningCommand wait = cluster.StartFanmill({"wait", "2"});
  const std::string cure = "To free space: fanmill results 1, or fanmill prune 1.";
  ASSERT_TRUE(WaitUntil([&] { return wait.Err().find(cure) != std::string::npos; })) << wait.Err();
  EXPECT_EQ(cluster.Fanmill({"results", "1"}).out.size(), 10'000'000u);
  EXPECT_EQ(wait.Wait().exit_code, 0);
}

// R68: `wait` looks only for failed tasks.
TEST(DroppedResults, AreFirstThoseThatAClientHasRead) {
  LocalCluster cluster;
  cluster.StartController();
  cluster.StartVentilator();
  cluster.StartSink({"--disk", "16M"});
  cluster.StartWorker();
  const std::string task = "head -c 60000 /dev/zero; [ {} != 7 ]";
  ASSERT_EQ(Submit(cluster, {"--array", "1-100", "--shell", "--", task}), "1");
  EXPECT_EQ(cluster.Fanmill({"wait", "1"}).exit_code, 1);
  EXPECT_EQ(cluster.Fanmill({"report", "1"}).exit_code, 0);
  const Finished read =
      cluster.Fanmill({"submit", "--wait", "--array", "1-80", "--shell", "--", task});
  EXPECT_EQ(read.exit_code, 1) << read.err;
  ASSERT_EQ(Submit(cluster, {"--array", "1-100", "--shell", "--", task}), "3");
  EXPECT_EQ(cluster.Fanmill({"wait", "3"}).exit_code, 1);
  EXPECT_EQ(cluster.Fanmill({"results", "2"}).exit_code, 5);
  EXPECT_EQ(cluster.Fanmill({"results", "1"}).out.size(), 6'000'000u);
  EXPECT_THAT(cluster.Fanmill({"wait", "2"}).err, HasSubstr("task 7: exit code 1"))
      << "the causes of failures outlive the results";
}

// R68, R109: as in `fanmill results 1 | less`.
TEST(DroppedResults, AreNeverThoseThatAClientIsReading) {
  LocalCluster cluster;
  cluster.StartController();
  cluster.StartVentilator();
  cluster.StartSink({"--keep", "1"});
  cluster.StartWorker();
  const std::string path = cluster.folder() + "/reader";
  ASSERT_EQ(Submit(cluster, {"--array", "1-100", "--shell", "--", ": {}; head -c 60000 /dev/zero"}),
            "1");
  ASSERT_EQ(cluster.Fanmill({"wait", "1"}).exit_code, 0);
  RunningCommand reader = StartCommand(
      {"sh", "-c",
       R"("$0" --controller "$1" results 1 | { head -c 1; echo; until [ -e "$2.go" ]; do sleep 0.05; done; wc -c; })",
       Executable("fanmill"), cluster.address(), path},
      path, "");
  ASSERT_TRUE(WaitUntil([&] { return !reader.Out().empty(); })) << reader.Err();
  ExpectWork(cluster);  // batch 2
  std::ofstream(path + ".go").close();
  EXPECT_THAT(reader.Wait().out, HasSubstr("\n5999999\n"));
  EXPECT_TRUE(WaitUntil([&] { return cluster.Fanmill({"results", "1"}).exit_code == 5; }));
}

// R68, R109
TEST(DroppedResults, AreMarkedBehindTheColumnsOfListAndInItsJson) {
  LocalCluster cluster;
  cluster.StartController();
  cluster.StartVentilator();
  cluster.StartSink({"--keep", "1"});
  cluster.StartWorker();
  for (const char* batch : {"1", "2"}) {
    ASSERT_EQ(Submit(cluster, {"--name", "words", "--", "echo"}, "one\ntwo\n"), batch);
    ASSERT_EQ(cluster.Fanmill({"wait", batch}).exit_code, 0);
  }
  const auto list = [&] { return cluster.Fanmill({"list"}).out; };
  ASSERT_TRUE(WaitUntil([&] { return list().find("  (results dropped)\n") != std::string::npos; }))
      << list();
  EXPECT_THAT(list(), ContainsRegex("     1  done [^\n]*  words  .results dropped.\n"));
  EXPECT_THAT(list(), ContainsRegex("     2  done [^\n]*  words\n"));
  EXPECT_THAT(cluster.Fanmill({"status", "1", "--json"}).out,
              HasSubstr("\"results_dropped\":true"));
  EXPECT_THAT(cluster.Fanmill({"status", "2", "--json"}).out,
              HasSubstr("\"results_dropped\":false"));
}

}  // namespace
}  // namespace fanmill
