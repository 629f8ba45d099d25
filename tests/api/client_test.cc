#include "fanmill/client.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/wait.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <ranges>
#include <thread>

#include "lib/api/result_joiner.h"
#include "tests/api/client_fixture.h"
#include "tests/cluster/local_cluster.h"

namespace fanmill {
namespace {

using namespace std::chrono_literals;
using enum Error::Kind;
using testing::ElementsAre;
using testing::HasSubstr;
using Strings = std::vector<std::string>;

static_assert(std::ranges::input_range<ResultRange>);

TEST_F(Client, GivesTasksTheirNeeds) {  // R164
  const Job job{.command = {"printenv"},
                .cpus = 1,
                .memory = "100M,1G",
                .not_on = {"absent"},
                .priority = -1,
                .max_running = 1};
  EXPECT_EQ(ByTask(cluster.Submit(job, {"FANMILL_CPUS"}))[0].value, "1\n");
  EXPECT_EQ(ByTask(cluster.Submit({.command = {"env", "-i"}, .pin = true}, {"nproc"}))[0].value,
            "1\n");
  Batch unfit = cluster.Submit({.command = {"true"}, .need = {"absent=2"}}, {""});
  EXPECT_TRUE(WaitUntil([&] {
    return unfit.Progress().waiting.find("no worker has 2 absent") != std::string::npos;
  }));
}

TEST_F(Client, StartsNoTaskWhoseFileDiffersInAnotherFolderOfThatPath) {  // R289
  const std::filesystem::path before = std::filesystem::current_path();
  const std::string folder = servers.folder() + "/project";
  const auto make_folder = [&folder](const char* text) {
    std::filesystem::create_directory(folder);
    std::ofstream(folder + "/data") << text;
  };
  make_folder("new");
  std::filesystem::current_path(folder);
  Batch compared = cluster.Submit({.command = {"cat"}, .hold = true}, {"data"});
  Batch accepting = cluster.Submit({.command = {"cat"}, .cwd = ".", .hold = true}, {"data"});
  std::filesystem::current_path(before);
  std::filesystem::rename(folder, folder + ".moved");
  make_folder("old");
  compared.Start();
  accepting.Start();
  EXPECT_THAT(ByTask(compared)[0].error, HasSubstr("'data' differs"));
  EXPECT_EQ(ByTask(accepting)[0].value, "old");
}

TEST_F(Client, NamesAHostThatHasRunTasksInItsOwnFolder) {  // R289
  const std::filesystem::path before = std::filesystem::current_path();
  const std::string folder = servers.folder() + "/project";
  std::vector<std::string> notices;
  ClusterOptions keeping = options;
  keeping.on_waiting = [&notices](uint32_t, const std::string& text) { notices.push_back(text); };
  Cluster noticing(keeping);
  std::filesystem::create_directory(folder);
  std::filesystem::current_path(folder);
  Batch batch = noticing.Submit({.command = {"touch"}, .hold = true}, {"out"});
  std::filesystem::current_path(before);
  std::filesystem::rename(folder, folder + ".moved");
  std::filesystem::create_directory(folder);
  batch.Start();
  ByTask(batch);
  EXPECT_THAT(notices, testing::Contains(HasSubstr("ran tasks in its own folder")));
}

TEST_F(Client, RefusesAFileThatAnEarlierBatchHasYetToWrite) {  // R194
  const std::string path = servers.folder() + "/mid";
  const Batch first = cluster.Submit({.command = {"sh", "-c", "echo > {}"}, .hold = true}, {path});
  Job job{.command = {"true"}, .after = {first.id()}, .use_store = true};
  ExpectError(kInvalid, "mid' would be out of date", [&] { cluster.Open(job).PutFile(path); });
  job.files = {{"mid", path}};
  ExpectError(kInvalid, "Job::allow_stale", [&] { cluster.Open(job); });
}

TEST_F(Client, CancelsWhatFollowsAFailure) {  // R169, R170
  Batch first = cluster.Open({.command = {"test"}});
  Batch each = cluster.Submit({.handler = "noop", .after_each = first.id()}, {"", ""});
  Batch all = cluster.Submit({.handler = "noop", .after = {first.id()}}, {""});
  Batch any = cluster.Submit({.command = {"printenv"}, .after_any = {first.id(), all.id()}},
                             {"FANMILL_OUTCOME"});
  EXPECT_TRUE(WaitUntil([&] { return each.Progress().blocked == 2; }));
  first.Add("x");
  first.Add("");
  first.Close();
  auto results = ByTask(each);
  EXPECT_TRUE(results[0].ok());
  EXPECT_EQ(results[1].status, Result::Status::kCancelled);
  ExpectError(kCancelled, "because batch 1 failed", [&] { all.Next(); });
  EXPECT_THAT(all.Progress().cancel_reason, HasSubstr("batch 1 failed"));
  EXPECT_EQ(ByTask(any).at(0).value, "failed\n");  // R278
}

TEST_F(Client, ReportsTheExpectedCost) {
  Batch open = cluster.Open({.handler = "noop", .expect = 1s});
  open.Add("", {});
  open.Add("", 2s);
  open.Add("", {}, 4500ms);
  open.Close();
  for (Batch batch : {open, cluster.Submit(echo, {"a", "b", "c"}, {1s, 6s, 500ms})}) {
    EXPECT_EQ(ByTask(batch).size(), 3);
    EXPECT_THAT(batch.Report().json, testing::ContainsRegex("\"expected_s\": ?7.5,"));
  }
  ExpectError(kInvalid, "for each value", [&] { cluster.Submit(echo, {"a"}, {1s, 2s}); });
  ExpectError(kInvalid, "between 0 and", [&] { cluster.Submit(echo, {"a"}, {-1s}); });
}

TEST_F(Client, ReportsTheCausesOfADelay) {
  Batch batch = cluster.Submit({.command = {"sleep"}, .expect = 10ms}, {"1.5"});
  ByTask(batch);
  EXPECT_THAT(batch.Report().findings,
              testing::Contains(testing::Field(&BatchReport::Finding::cause, "expectation")));
}

TEST_F(Client, HoldsAndHaltsABatch) {
  Batch batch =
      cluster.Submit({.command = {"sleep"}, .halt = "now,fail=1", .hold = true}, {"x", "600"});
  EXPECT_TRUE(WaitUntil(
      [&] { return batch.Progress().waiting.find("fanmill start") != std::string::npos; }));
  batch.Start();
  ExpectError(kCancelled, "1 task failed", [&] { ByTask(batch); });
}

TEST_F(Client, NamesTheFieldOfAWrongTerm) {
  const auto expect = [this](Error::Kind kind, const char* text, const Job& job) {
    ExpectError(kind, text, [&] { cluster.Open(job); });
  };
  expect(kInvalid, "Job::memory '8': a size needs a unit", {.handler = "noop", .memory = "8"});
  expect(kInvalid, "Job::cpus: '1000000' is not a number from 1 to",
         {.handler = "noop", .cpus = 1'000'000});
  expect(kInvalid, "Job::priority: '-2147483648' is not a number from",
         {.handler = "noop", .priority = INT32_MIN});
  expect(kInvalid, "invalid Job::not_on 'a b'", {.handler = "noop", .not_on = {"a b"}});
  expect(kInvalid, "Job::need does not work with Job::handler", {.handler = "x", .need = {"gpu"}});
  expect(kInvalid, "Job::after: the numbers", {.handler = "noop", .after = {0}});
  expect(kInvalid, "the limit is 1024", {.handler = "noop", .after = std::vector(1025, 1u)});
  expect(kNotFound, "Job::after_each: ", {.handler = "noop", .after_each = 99});
}

TEST_F(Client, ReturnsEachKindOfEnd) {
  Batch batch =
      cluster.Submit({.command = {"sh", "-c", "{}"}, .cwd = "/", .env = {"WORD=hi"}, .retries = 1},
                     {"echo $WORD $PWD; echo note >&2", "echo bad >&2; exit 3", "kill -9 $$",
                      "seq 500000; seq 90000 >&2; false"});
  auto results = ByTask(batch);
  ASSERT_EQ(results.size(), 4);
  EXPECT_TRUE(results[0].ok());
  EXPECT_EQ(results[0].value, "hi /\n");
  EXPECT_EQ(results[0].stderr_text, "note\n");
  EXPECT_EQ(results[0].error, "");
  EXPECT_EQ(results[1].error, "failed with code 3: bad");
  EXPECT_EQ(results[1].attempt, 2);
  EXPECT_EQ(results[2].error, "killed by signal 9 (Killed)");
  std::string numbers;
  for (int i = 1; i <= 500000; ++i) numbers += std::to_string(i) + "\n";
  EXPECT_TRUE(results[3].value == numbers);
  EXPECT_TRUE(results[3].error.ends_with("\n90000") && results[3].error.size() < 1100);

  EXPECT_THAT(batch.Report().text, HasSubstr("4 tasks"));
  EXPECT_TRUE(WaitUntil([&] { return batch.Progress().ended; }));
  EXPECT_EQ(batch.Progress().failed, 3);
  EXPECT_TRUE(batch.Cancel());
  EXPECT_EQ(ByTask(cluster.Attach(batch.id())).size(), 4);

  EXPECT_EQ(ByTask(cluster.Submit({.command = {"sleep"}, .timeout = 10ms}, {"99"}))[0].status,
            Result::Status::kTimedOut);
  EXPECT_EQ(ByTask(cluster.Submit({.command = {"/no/such"}}, {""}))[0].status,
            Result::Status::kNotStarted);
  EXPECT_TRUE(ByTask(cluster.Submit(echo, {})).empty());
}

TEST_F(Client, AddsTasksWhileItReads) {
  Batch first = cluster.Open(echo);
  Batch second = cluster.Open(echo);
  EXPECT_FALSE(first.Next().has_value());
  EXPECT_EQ(first.Add("x"), 0);
  for (const Result& result : first.Results()) {
    if (result.value.size() < 3) first.Add(result.value + "x");
    second.Add(result.value);
  }
  EXPECT_TRUE(WaitUntil([&] { return second.Progress().ok >= 2; }))
      << "waiting for the first batch sends them";
  second.Flush();
  EXPECT_TRUE(WaitUntil([&] { return second.Progress().ok == 3; }));
  first.Close();
  second.Close();
  EXPECT_FALSE(first.Next().has_value());
  EXPECT_EQ(ByTask(second)[2].value, "xxx");
  ExpectError(kInvalid, "is not open", [&] { first.Add("y"); });
}

TEST_F(Client, HasManyOpenBatchesOnOneConnection) {
  const auto open_files = [] {
    return std::distance(std::filesystem::directory_iterator("/proc/self/fd"), {});
  };
  const auto before = open_files();
  std::vector<Batch> batches;
  while (batches.size() < 50) {
    batches.push_back(cluster.Open(echo));
    batches.back().Add(std::to_string(batches.back().id()));
  }
  EXPECT_LT(open_files() - before, 50);
  for (Batch& batch : batches) {
    EXPECT_EQ(ByTask(batch)[0].value, std::to_string(batch.id()));
    batch.Close();
  }
}

TEST_F(Client, ResultsKnowTheirTask) {
  const auto before = std::chrono::system_clock::now();
  Batch batch = cluster.Submit({.handler = "noop"}, {"a", std::string("\0\xff", 2)});
  ASSERT_TRUE(batch.Wait(kPatience));
  batch.IncludeInputs();
  auto results = ByTask(batch);
  EXPECT_EQ(results[0].input, "a");
  EXPECT_EQ(results[1].input, std::string("\0\xff", 2));
  EXPECT_NE(results[0].host, "");
  EXPECT_THAT(results[0].slot, testing::AnyOf(1, 2));
  EXPECT_LT(std::chrono::abs(results[0].start - before), 1h);
  EXPECT_EQ(ByTask(cluster.Attach(batch.id()))[0].input, "");

  Batch pairs =
      cluster.Attach(std::stoul(servers.Fanmill({"submit", "true", ":::", "a", ":::", "b"}).out));
  pairs.IncludeInputs();
  EXPECT_EQ(ByTask(pairs)[0].input, "a\tb");
}

TEST_F(Client, ReportsWhyItWaitsAndRefusesASecondCallMeanwhile) {
  Batch batch = cluster.Submit({.handler = "absent"}, {"a"});
  EXPECT_FALSE(batch.Wait(0ms));
  on_waiting = [&](const std::string& reason) {
    std::thread([&] { ExpectError(kInvalid, "each thread", [&] { batch.Progress(); }); }).join();
    if (reason.find("absent") != std::string::npos) throw std::range_error(reason);
  };
  EXPECT_THROW(batch.Wait(std::chrono::milliseconds::max()), std::range_error);
  EXPECT_THAT(batch.Progress().waiting, HasSubstr("absent"));
}

TEST_F(Client, CancelEndsTheResultsAndIsAnErrorForOtherReaders) {
  Batch batch = cluster.Open({.command = {"sleep"}});
  for (const char* seconds : {"0", "999"}) batch.Add(seconds);
  ASSERT_TRUE(batch.Next().has_value());
  EXPECT_TRUE(batch.Cancel());
  EXPECT_FALSE(batch.Next().has_value());
  Batch other = cluster.Attach(batch.id());
  EXPECT_TRUE(other.Next().has_value());
  ExpectError(kCancelled, "1 task done, 1 not done", [&] { other.Next(); });
}

TEST_F(Client, CancelWaitsForALongGrace) {
  const std::string began = servers.folder() + "/began";
  Batch batch = cluster.Submit(
      {.command = {"sh", "-c", "trap '' TERM; touch \"$0\"; exec sleep 600", "{}"}, .grace = 22s},
      {began});
  ASSERT_TRUE(WaitUntil([&] { return std::filesystem::exists(began); }));
  EXPECT_TRUE(batch.Cancel());
}

TEST_F(Client, CancelIsAnErrorForTheSender) {
  Batch batch = cluster.Open(echo);
  batch.Progress();  // the controller knows it
  Batch other = cluster.Attach(batch.id());
  other.Cancel();
  EXPECT_FALSE(other.Next().has_value());
  ExpectError(kCancelled, "was cancelled", [&] {
    batch.Add("late");
    batch.Close();
  });
}

TEST(ClientResult, IsLostIfItsOutputWasCut) {
  client::Result row;
  row.status = pb::OK;
  row.dropped = 5;
  const Result result = client::ResultJoiner().Take(std::move(row)).value_or(Result());
  EXPECT_EQ(result.status, Result::Status::kLost);
  EXPECT_THAT(result.error, HasSubstr("5 bytes of its output were dropped"));
}

TEST_F(Client, CancelsOnlyAnOpenBatchWithItsLastHandle) {
  const uint32_t open = cluster.Open(echo).id();
  const uint32_t closed = Cluster(options).Submit(echo, {"a"}).id();
  ExpectError(kCancelled, "was cancelled", [&] { cluster.Attach(open).Next(); });
  Strings values;
  for (const Result& result : Cluster(options).Attach(closed).Results())
    values.push_back(result.value);
  EXPECT_THAT(values, ElementsAre("a"));
}

TEST_F(Client, NamesTheCancelOfAnOpenBatchWithTasks) {
  testing::internal::CaptureStderr();
  cluster.Open(echo).Add("a");
  EXPECT_THAT(testing::internal::GetCapturedStderr(), HasSubstr("has not called Close"));

  ClusterOptions quiet = options;
  quiet.on_waiting = nullptr;
  testing::internal::CaptureStderr();
  Cluster(quiet).Open(echo).Add("a");
  EXPECT_EQ(testing::internal::GetCapturedStderr(), "");
}

TEST_F(Client, SurvivesRestartsOfTheSinkAndTheVentilator) {
  Batch batch = cluster.Open(echo);
  batch.IncludeInputs();
  for (int i = 0; i < 20; ++i) batch.Add(std::to_string(i));
  const Result first = *batch.Results().begin();
  LocalCluster::KillHard(servers.sink());
  LocalCluster::KillHard(servers.ventilator());
  bool restarted = false;
  on_waiting = [&](const std::string& reason) {
    if (!reason.starts_with("no reply from the sink") || std::exchange(restarted, true)) return;
    servers.StartSink();
    servers.StartVentilator();
  };
  for (int i = 20; i < 40; ++i) batch.Add(std::to_string(i));
  auto results = ByTask(batch);
  batch.Close();
  EXPECT_FALSE(batch.Next().has_value());
  EXPECT_TRUE(results.emplace(first.task, first).second);
  EXPECT_EQ(results.size(), 40);
  for (uint64_t task = 0; task < 40; ++task) {
    EXPECT_EQ(results[task].value, std::to_string(task));
    EXPECT_EQ(results[task].input, std::to_string(task));
  }
}

TEST_F(Client, ThrowsForResultsThatWillNeverArrive) {
  ExpectError(kNotFound, "99", [&] { cluster.Attach(99).Next(); });
  Batch pruned = cluster.Submit(echo, {"a"});
  ASSERT_TRUE(WaitUntil([&] { return pruned.Progress().ended; }));
  ASSERT_EQ(servers.Fanmill({"prune", std::to_string(pruned.id())}).exit_code, 0);
  ExpectError(kDataLost, "were deleted", [&] { pruned.Next(); });

  Batch waiting = cluster.Submit({.handler = "absent"}, {"a"});
  servers.Fanmill({"shutdown"});
  ExpectError(kRefused, "was shut down", [&] { waiting.Next(); });
  ExpectError(kUnreachable, "no controller answered", [&] {
    const Cluster none({.controller = "ipc://" + servers.folder() + "/none", .patience = 10ms});
  });
}

TEST_F(Client, AForkedChildNeedsItsOwnClusterAndLeavesTheParentsAlone) {
  Batch batch = cluster.Open(echo);
  const pid_t child = fork();
  if (child == 0) {
    ExpectError(kInvalid, "before a fork", [&] { batch.Add("a"); });
    ExpectError(kInvalid, "before a fork", [&] { cluster.Submit(echo, {}); });
    cluster = Cluster(options);
    batch = cluster.Submit(echo, {"child"});
    _exit(ByTask(batch)[0].value != "child" || HasFailure());
  }
  int status = -1;
  waitpid(child, &status, 0);
  EXPECT_EQ(status, 0);
  batch.Add("parent");
  batch.Close();
  EXPECT_EQ(ByTask(batch)[0].value, "parent");
}

TEST_F(Client, NamesTheReasonOfAHalt) {  // R156
  servers.Fanmill(
      {"submit", "--halt", "now,fail=1", "sh", "-c", "{}", ":::", "false", "sleep 600"});
  ExpectError(kCancelled, "batch 1 was stopped by --halt, because 1 task failed",
              [&] { ByTask(cluster.Attach(1)); });
}

TEST_F(Client, RefusesBadArgumentsBeforeItOpensABatch) {
  const std::string largest(1 << 20, 'x');
  const std::pair<Job, const char*> jobs[] = {
      {{}, "exactly one"},
      {{.handler = "noop", .command = {"true"}}, "exactly one"},
      {{.handler = "exec"}, "needs a program"},
      {{.handler = "\xff"}, "UTF-8"},
      {{.handler = "noop", .cwd = "/"}, "need a tool or a command"},
      {{.handler = "noop", .retries = 1001}, "Job::retries: '1001' is not a number from 0 to 1000"},
      {{.handler = "noop", .retries = 1, .no_rerun = true}, "Job::no_rerun excludes Job::retries"},
      {{.handler = "noop", .expect = -1us}, "Job::expect '-1us' is not a duration"},
      {{.handler = "noop", .halt = "soon"}, "Job::halt 'soon' is not WHEN,WHY=N"},
      {{.handler = "noop", .retry_delay = "1s"}, "Job::retry_delay needs Job::retries"},
      {{.command = {"true"}, .timeout = 1s, .timeout_percent = 200}, "excludes Job::timeout"},
      {{.handler = "noop", .timeout = -1ms}, "Job::timeout"},
      {{.handler = "noop", .grace = std::chrono::milliseconds::max()}, "Job::grace"},
      {{.handler = "noop", .name = std::string(256, 'n')}, "255 bytes"},
      {{.tool = {""}}, "is empty"},
      {{.tool = {std::string("a\0b", 3)}}, "NUL"},
      {{.tool = {"a", largest}}, "the limit is"},
      {{.tool = {"a"}, .env = {"NAME"}}, "NAME=VALUE"},
      {{.command = {"sh", "-c", "echo `echo {}`"}}, "Job::command"}};
  for (const auto& job : jobs)
    ExpectError(kInvalid, job.second, [&] { cluster.Submit(job.first, {"a"}); });
  ExpectError(kInvalid, "index 1", [&] { cluster.Submit(echo, {"a", largest + "x"}); });
  ExpectError(kInvalid, "no batch 0", [&] { cluster.Attach(0); });

  Batch batch =
      cluster.Open({.handler = "noop", .retries = 1000, .grace = std::chrono::days(3650)});
  EXPECT_EQ(batch.id(), 1);
  ExpectError(kInvalid, "index 0", [&] { batch.Add(largest + "x"); });
  EXPECT_EQ(batch.Add(largest), 0);
  EXPECT_TRUE(ByTask(batch).at(0).ok());
}

TEST(ResultJoiner, HasTheUsageOnlyIfItIsKnown) {  // R160
  client::Result row;
  row.status = v1::OK;
  row.cpu = 1500ms;
  const Result result = client::ResultJoiner().Take(std::move(row)).value_or(Result());
  EXPECT_EQ(result.cpu_time, 1500ms);
  EXPECT_EQ(result.peak_memory_bytes, std::nullopt);
}

TEST(ResultJoiner, NamesACancelledTask) {  // R154
  client::Result row;
  row.status = v1::CANCELLED;
  const Result result = client::ResultJoiner().Take(std::move(row)).value_or(Result());
  EXPECT_EQ(result.status, Result::Status::kCancelled);
  EXPECT_EQ(result.error, "cancelled");
  EXPECT_EQ(result.cpu_time, std::nullopt);
}

}  // namespace
}  // namespace fanmill
