// Tests which options `fanmill up` remembers, and which ones a later command replaces.
#include "fleet/record/cluster_settings.h"

#include <gtest/gtest.h>

#include "tests/os/temp_dir.h"

namespace fanmill::fleet {
namespace {

Request OnHosts(const std::vector<std::string>& names) {
  Request request;
  for (const std::string& name : names) request.hosts.push_back({name});
  return request;
}

Request InSlurm() {
  Request request;
  request.jobs.emplace().job_time = Seconds(3600);
  request.jobs->options = {"--partition=p1"};
  return request;
}

std::string Described(const Request& request) { return Describe(request, request.IsRemote()); }

Request NextUp(const Request& remembered, const Request& typed, ClusterState state) {
  return Combined(StillApplying(remembered, typed, state), typed);
}

TEST(ClusterSettings, KeepAnyTextInTheirFile) {
  ClusterSettings settings;
  settings.workers = 0;
  settings.slots = 8;
  settings.worker = {" a\nworkers 9\\n'\xff", {{"--tool", "x=y \"z\""}}};
  settings.durability = "os";
  settings.restarts = false;
  settings.place = {"", "head", 0};
  settings.drained = {"worker-2"};
  settings.journal_machine = "login1";
  EXPECT_EQ(ClusterSettings::Parse(settings.Lines()), settings);
  EXPECT_EQ(ClusterSettings::Parse({"", "workers", "slots many", "later 1"}), ClusterSettings());
}

TEST(ClusterSettings, OfAnEarlierReleaseKeepAllOptions) {
  const TempDir dir;
  WriteFile(dir / "settings", "newer_option --cache\nnewer_option /a #b\nworkers 2\n");
  WriteFile(dir / "hosts", "n1 #newer: cache='/a #b'\n");
  JobPlan slurm;
  WriteFile(dir / "slurm", slurm.Text() + "newer_option --cache\nnewer_option /a #b\n");
  const WorkerSettings worker = {"", {{"--cache", "/a #b"}}};
  EXPECT_EQ(RecordedSettings(dir / ""), (ClusterSettings{.workers = 2, .worker = worker}));
  EXPECT_EQ(RecordedHosts(dir / "").at(0).worker, worker);
  EXPECT_EQ(RecordedJobs(dir / "").value_or(slurm).worker, worker);
}

TEST(ClusterSettings, CountTheWorkersOfAnEarlierVersion) {
  const TempDir dir;
  WriteFile(dir / "pids", "1 1 sink\n2 1 worker-1\n3 1 worker-2 7\n");
  EXPECT_EQ(RecordedSettings(dir / "").workers, 2u);
}

TEST(Request, WithoutOptionsIsTheRememberedOne) {
  Request first = InSlurm();
  first.hosts = {{"n1"}};
  first.settings = {.workers = 1, .slots = 2, .worker = {"module load x", {}}, .durability = "os"};
  first.settings.place.address = "head";
  EXPECT_EQ(Described(NextUp(first, {}, ClusterState::kNone)),
            "n1 --workers 1 --slots 2 --setup 'module load x' --durability os --address head "
            "--slurm --time 1h --max-workers 1 -- '--partition=p1'");
}

TEST(Request, HasNoWorkerHereUnlessTheUserHasAskedForOne) {
  const Request local = NextUp({}, {}, ClusterState::kNone);
  EXPECT_EQ(local.settings.workers, 1u);
  EXPECT_EQ(Described(local), "");
  EXPECT_EQ(NextUp(local, InSlurm(), ClusterState::kStopped).settings.workers, 0u);
  Request remote = NextUp(local, OnHosts({"n1"}), ClusterState::kNone);
  EXPECT_EQ(remote.settings.workers, 0u);
  remote.hosts.clear();  // the host is drained
  EXPECT_EQ(NextUp(remote, {}, ClusterState::kNone).settings.workers, 0u);
}

TEST(Request, AddsHostsToAClusterAndReplacesThoseOfAnEndedOne) {
  Request first = InSlurm();
  first.hosts = {{"n1"}, {"n2"}};
  first.settings.place.port = 22000;
  const Request added = NextUp(first, OnHosts({"n2", "n3"}), ClusterState::kStopped);
  EXPECT_EQ(added.hosts.size(), 3u);
  EXPECT_TRUE(added.jobs.has_value());
  EXPECT_EQ(Described(NextUp(first, OnHosts({"n2", "n3"}), ClusterState::kNone)), "n2 n3");
}

TEST(Request, ReplacesOnlyTheWorkerOptionsThatAreTypedAgain) {
  Request first;
  first.settings.worker = {"setup", {{"--tool", "a=1"}, {"--spill-dir", "/x"}, {"--tool", "b=2"}}};
  Request typed;
  typed.settings.worker.options = {{"--tool", "a=3"}};
  EXPECT_EQ(Described(NextUp(first, typed, ClusterState::kRunning)),
            "--setup setup --spill-dir /x --tool 'b=2' --tool 'a=3'");
}

TEST(Request, GivesSlotsToAllWorkersUnlessItNamesSome) {
  Request first = InSlurm();
  first.hosts = {{"n1", 2}};
  Request typed;
  typed.settings.slots = 5;
  const Request all = NextUp(first, typed, ClusterState::kNone);
  EXPECT_EQ(all.hosts[0].slots, 5u);
  EXPECT_EQ(all.jobs->slots, 5u);
  typed.settings.workers = 1;
  EXPECT_EQ(NextUp(first, typed, ClusterState::kNone).hosts[0].slots, 2u);
}

TEST(Request, NamesOnlyTheFirstOfManyHosts) {
  EXPECT_EQ(Described(OnHosts({"a", "b", "c", "d", "e", "f", "g"})), "a b c d e (and 2 more)");
}

}  // namespace
}  // namespace fanmill::fleet
