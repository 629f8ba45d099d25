// `fanmill results` knows the values, start, slot and host of each task.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <nlohmann/json.hpp>
#include <sstream>

#include "lib/client/value_reader.h"
#include "tests/cluster/batches.h"

namespace fanmill {
namespace {

using ::testing::HasSubstr;

std::string WholeFile(const std::string& path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

// R133, R134
TEST(StoredResults, AreTheSameAsThoseOfTheSubmitterAfterARestartOfAllServers) {
  LocalCluster cluster;
  cluster.StartAll();
  const std::string live = cluster.folder() + "/live";
  const std::string later = cluster.folder() + "/later";
  const Finished submitted = cluster.Fanmill(
      {"submit", "--wait", "-k", "--tag", "--results", live, "--joblog", live + ".log", "--csv",
       "--header", "--shell", "echo {%} $(date +%s.%N) {name}; exit {code}"},
      "name,code\na b,0\nc,3\nd,0\ne,0\nf,0\n");
  ASSERT_EQ(submitted.exit_code, 1) << submitted.err;
  EXPECT_EQ(cluster.Fanmill({"report", "1"}).exit_code, 0);
  for (auto* part : {&cluster.controller(), &cluster.ventilator(), &cluster.sink()})
    LocalCluster::KillHard(*part);
  cluster.StartController();
  cluster.StartVentilator();
  cluster.StartSink();
  ASSERT_TRUE(cluster.AwaitReadyWorkers(2));

  const Finished read = cluster.Fanmill(
      {"results", "1", "-k", "--tag", "--results", later, "--joblog", later + ".log"});
  EXPECT_EQ(read.exit_code, 1);
  EXPECT_EQ(read.out, submitted.out);
  EXPECT_THAT(read.err, HasSubstr("exit 3"));
  for (const char* file : {".log", "/index.jsonl", "/000/000002.out"}) {
    EXPECT_EQ(WholeFile(later + file), WholeFile(live + file)) << file;
  }
  std::istringstream lines(cluster.Fanmill({"results", "1", "-k", "--output", "jsonl"}).out);
  for (const char* name : {"a b", "c", "d", "e", "f"}) {
    nlohmann::json task;
    lines >> task;
    int slot = 0;
    double printed_at = 0;
    std::istringstream(task["stdout"].get<std::string>()) >> slot >> printed_at;
    EXPECT_EQ(task["values"]["name"], name);
    EXPECT_EQ(task["slot"], slot);
    const double half = task["run_s"].get<double>() / 2;
    EXPECT_NEAR(printed_at, task["start_unix_s"].get<double>() + half, half + 0.1);
  }
}

// R134, R135
TEST(StoredResults, HaveValuesOfSeveralPagesUntilTheyArePruned) {
  LocalCluster cluster;
  cluster.StartAll();
  const auto value = [](uint64_t task) { return std::to_string(task) + std::string(10'000, 'x'); };
  std::string input;
  for (uint64_t task = 0; task < 500; ++task) input += value(task) + "\n";
  ASSERT_EQ(cluster.Fanmill({"submit", "--wait", "--handler", "noop"}, input).exit_code, 0);
  client::Options options;
  options.controller = cluster.address();
  options.patience = Seconds(60);
  const auto connected = client::Cluster::Connect(options);
  ASSERT_TRUE(connected.ok()) << connected.status();
  client::ValueReader values(**connected, 1);
  for (uint64_t i = 0; i < 500; ++i) {
    const uint64_t task = i * 7 % 500;
    ASSERT_EQ(values.Of(task).value_or(""), value(task));
    values.Forget(task);
  }
  EXPECT_TRUE(absl::IsDataLoss(values.Of(500).status()));
  EXPECT_EQ(cluster.Fanmill({"prune", "1"}).exit_code, 0);
  EXPECT_TRUE(WaitUntil(
      [&] { return absl::IsNotFound(client::ValueReader(**connected, 1).Of(0).status()); }));
  EXPECT_THAT(cluster.Fanmill({"results", "1", "--tag"}).err,
              HasSubstr("the results of batch 1 were deleted"));
}

}  // namespace
}  // namespace fanmill
