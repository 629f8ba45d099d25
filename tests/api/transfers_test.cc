// Files and large values in the public client.
#include <algorithm>
#include <random>
#include <utility>
#include <vector>

#include "tests/api/client_fixture.h"

namespace fanmill {
namespace {

// The tool answers a short value with the output of that command, and a long one with itself.
const Job kEvaluates{.tool = {"bash", "-c", R"sh(echo ready 1
  while read -r _ id size; do
    file=$(mktemp); head -c "$size" >"$file"
    if [ "$size" -lt 999 ]; then sh "$file" >"$file.out"; mv "$file.out" "$file"; fi
    echo "ok $id $(stat -c %s "$file")"; cat "$file"; rm "$file"
  done)sh"}};

std::string Numbers(size_t size) {
  std::string text;
  while (text.size() < size) text += std::to_string(text.size()) + "\n";
  return text;
}

TEST_F(Client, CarriesValuesAndResultsAbove1MiB) {  // R177, R183
  const std::string large = Numbers(3 << 20);
  Batch batch = cluster.Submit(kEvaluates, {large, "echo small", "head -c 1048577 /dev/zero"});
  batch.IncludeInputs();
  auto results = ByTask(batch);
  EXPECT_TRUE(results[0].value == large && results[0].input == large) << results[0].error;
  EXPECT_EQ(results[1].value, "small\n");
  EXPECT_TRUE(results[2].value == std::string(1048577, '\0')) << results[2].error;
  EXPECT_TRUE(ByTask(cluster.Attach(batch.id()))[0].value == large);
}

TEST_F(Client, KeepsTheOrderOfTasksWhoseTransfersOverlap) {  // R177
  Job job = kEvaluates;
  job.use_store = true;
  Batch batch = cluster.Open(job);
  const std::string large = Numbers(1'100'000);
  std::vector<std::string> expected;
  const std::vector<Reference> stored = batch.PutAll({large, "small"});
  for (int round = 0; round < 3; ++round) {
    EXPECT_EQ(batch.Add(large + std::to_string(round)), expected.size());
    expected.push_back(large + std::to_string(round));
    batch.Add("cd $FANMILL_FILES; cat b a", {{"a", stored.at(0)}, {"b", stored.at(1)}});
    expected.push_back("small" + large);
    EXPECT_EQ(batch.Add("printf plain"), expected.size());
    expected.emplace_back("plain");
  }
  auto live = ByTask(batch);  // The wait sends the buffered tasks.
  batch.Close();
  auto later = ByTask(cluster.Attach(batch.id()));
  for (size_t i = 0; i < expected.size(); ++i)
    EXPECT_TRUE(live[i].value == expected[i] && later[i].value == expected[i]) << i;
}

TEST(ClientOfASmallSink, ReadsMoreLargeValuesThanItHolds) {  // R187
  LocalCluster servers;
  setenv("FANMILL_CACHE", (servers.folder() + "/cache").c_str(), 1);
  servers.StartController();
  servers.StartVentilator();
  servers.StartSink({"--disk", "16M"});
  servers.StartWorker();
  ASSERT_TRUE(servers.AwaitReadyWorkers(1));
  Cluster cluster({.controller = servers.address(), .patience = kPatience});
  const std::vector<std::string> tasks(10, "head -c 3M /dev/urandom");
  auto results = ByTask(cluster.Submit(kEvaluates, tasks));
  for (size_t i = 0; i < tasks.size(); ++i) EXPECT_EQ(results[i].value.size(), 3u << 20);

  Job job = kEvaluates;
  job.use_store = true;
  Batch batch = cluster.Open(job);
  const auto add_many = [&batch] {
    for (int i = 0; i < 20; ++i) {
      std::string noise(1 << 20, '\0');
      std::ranges::generate(noise, std::mt19937(i));
      batch.Add("head -c 3M /dev/urandom", {{"in", batch.Put(noise)}});
      while (i < 3 && std::cmp_less_equal(batch.Progress().ok, i)) batch.Flush();
    }
  };
  ExpectError(Error::Kind::kRefused, "the unread results of batch", add_many);
  EXPECT_EQ(batch.Next().value().value.size(), 3u << 20);
}

TEST_F(Client, ResumesEachTaskFromItsOwnCheckpoint) {  // R294
  Job job{.command = {"sh", "-c", "echo $0 >>ck; cat ck; [ $FANMILL_ATTEMPT = 2 ]"}, .retries = 1};
  job.checkpoint_every = std::chrono::seconds(30);
  ExpectError(Error::Kind::kInvalid, "needs Job::checkpoint", [&] { cluster.Open(job); });
  job.checkpoint = {"ck"};
  auto results = ByTask(cluster.Submit(job, {"a", "b"}));
  EXPECT_EQ(results[0].value, "a\na\n");
  EXPECT_EQ(results[1].value, "b\nb\n");
}

TEST_F(Client, GivesTasksCommonFilesAndTheirOwn) {  // R175, R176
  const std::string large = Numbers(300'000);
  Job job = kEvaluates;
  job.files = {{.name = "in/text", .bytes = large}, {.name = "shell", .path = "/bin/sh"}};
  Batch batch = cluster.Open(job);
  const Reference own = batch.Put(large + "own");
  EXPECT_TRUE(batch.Get(own) == large + "own");
  batch.Add("cd $FANMILL_FILES; cmp shell /bin/sh && cat in/text own", {{"own", own}});
  batch.Add("cmp $FANMILL_FILES/own /bin/sh && echo same", {{"own", batch.PutFile("/bin/sh")}});
  batch.Add("ls $FANMILL_FILES");
  ExpectError(Error::Kind::kInvalid, "invalid file name", [&] {
    batch.Add("", {{"../own", own}});
  });
  ExpectError(Error::Kind::kInvalid, "invalid Reference", [&] { batch.Get({1000, "short"}); });
  ExpectError(Error::Kind::kInvalid, "cannot read", [&] { batch.PutFile("/absent"); });
  ExpectError(Error::Kind::kDataLost, "has lost", [&] { batch.Get({1000, std::string(32, 'x')}); });
  batch.Close();
  auto results = ByTask(batch);
  EXPECT_TRUE(results[0].value == large + large + "own") << results[0].error;
  EXPECT_EQ(results[1].value, "same\n");
  EXPECT_EQ(results[2].value, "in\nshell\n");
  ExpectError(Error::Kind::kInvalid, "Job::use_store", [&] { cluster.Open(echo).Put("a"); });
  ExpectError(Error::Kind::kInvalid, "no folder",
              [&] { cluster.Open({.handler = "a", .files = job.files}); });
}

}  // namespace
}  // namespace fanmill
