// The findings of batches whose causes are known. R270 to R275
#include "lib/report/findings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <cmath>
#include <nlohmann/json.hpp>
#include <random>

#include "absl/strings/str_split.h"
#include "lib/core/sketch.h"
#include "lib/report/slow_workers.h"
#include "lib/report/time_facts.h"

namespace fanmill {
namespace {

constexpr uint64_t kSecond = 1'000'000;

// Two hosts with two slots and two CPUs each. Undisturbed, they run 40 tasks of 1 s in 10 s.
struct Scene {
  Scene() {
    report.set_expected_us(40 * kSecond);
    report.mutable_summary()->set_closed(true);
    for (const pb::Role role : {pb::CONTROLLER, pb::VENTILATOR, pb::SINK})
      report.add_servers()->set_role(role);
    for (const int i : {0, 1}) {
      worker[i] = report.add_workers();
      worker[i]->set_number(i + 1);
      worker[i]->set_host("node" + std::to_string(i + 1));
      worker[i]->set_name(worker[i]->host() + ":7");
      worker[i]->set_slots(2);
      account[i] = worker[i]->mutable_account();
      account[i]->set_slots(2);
      load[i] = account[i]->mutable_load();
      load[i]->set_cpu_wait_us(0);
      load[i]->set_cpus(2);
      load[i]->set_window_us(50);  // So its CPU times are percentages.
      tasks[i].assign(20, 1);
    }
  }

  pb::ServerWaits& Server(pb::Role role) {
    return *std::ranges::find(*report.mutable_servers(), role, &pb::ServerWaits::role);
  }
  void SlowCommits(pb::Role role, uint64_t seconds) {
    Server(role).mutable_commits()->set_us(seconds * kSecond);
    Server(role).mutable_commits()->set_count(seconds * 5);
  }
  // All slots wait for tasks.
  void Wait(uint64_t seconds) {
    elapsed += seconds;
    for (pb::SlotAccount* each : account)
      each->set_waiting_us(each->waiting_us() + 2 * seconds * kSecond);
  }
  // All slots wait while small files arrive.
  void Fetch(uint64_t seconds) {
    elapsed += seconds;
    for (pb::SlotAccount* each : account) {
      each->set_transferring_us(2 * seconds * kSecond);
      each->set_files_us(2 * seconds * kSecond);
      each->mutable_file_bytes()->set_fetched(800'000);
      each->mutable_file_bytes()->set_small_us(2 * seconds * kSecond);
    }
  }
  // The batch stays open after its last task.
  void Linger(uint64_t seconds) {
    elapsed += seconds;
    for (pb::SlotAccount* each : account) {
      each->set_tail_us(each->tail_us() + 2 * seconds * kSecond);
      each->set_after_us(each->after_us() + seconds * kSecond);
    }
  }
  void DoubleAllTasks() {
    elapsed += 10;
    for (auto& each : tasks) each.assign(20, 2);
  }
  // Node 2 needs 4 s for a task, which costs 6 s.
  void SlowNode2() {
    elapsed += 6;
    tasks[0].assign(32, 1);
    tasks[1].assign(8, 4);
  }
  void StarveNode2(uint64_t busy, uint64_t own) {
    SlowNode2();
    load[1]->set_cpu_wait_us(24 * kSecond);
    load[1]->set_busy_us(busy);
    load[1]->set_own_us(own);
  }
  // Node 1 takes over, which costs 4 s.
  void IdleNode2For8Seconds() {
    elapsed += 4;
    tasks[0].assign(28, 1);
    tasks[1].assign(12, 1);
    account[1]->set_waiting_us(16 * kSecond);
  }
  // This costs 6 s.
  void AddLongLastTask() {
    elapsed += 8;
    report.set_expected_us(48 * kSecond);
    tasks[0].push_back(8);
    account[0]->set_tail_us(8 * kSecond);
    account[1]->set_tail_us(16 * kSecond);
    account[1]->set_after_us(8 * kSecond);
  }
  void FillIdleSlots() {
    for (pb::SlotAccount* each : account) {
      each->set_other_us(each->waiting_us() + each->tail_us());
      each->clear_waiting_us();
      each->clear_tail_us();
    }
  }
  // One task fits each worker.
  void MakeScarce(const char* resource, uint64_t idle_seconds = 10) {
    Wait(idle_seconds);
    for (const int i : {0, 1}) {
      worker[i]->set_places(1);
      account[i]->set_scarce(resource);
      account[i]->set_unfit_us(account[i]->waiting_us());
    }
  }

  TimeFacts Finish() {
    pb::BatchSummary& summary = *report.mutable_summary();
    summary.set_elapsed_us(elapsed * kSecond);
    pb::BatchDetails details;
    details.set_last_start_us((elapsed - tasks[0].back()) * kSecond - account[0]->after_us());
    Sketch all;
    for (const int i : {0, 1}) {
      pb::WorkerTasks& sum = *summary.add_workers();
      sum.set_number(i + 1);
      sum.set_tasks(tasks[i].size());
      Sketch own;
      for (const uint64_t seconds : tasks[i]) {
        own.Add(seconds * kSecond);
        all.Add(seconds * kSecond);
        sum.set_run_us(sum.run_us() + seconds * kSecond);
        summary.set_longest_us(std::max(summary.longest_us(), seconds * kSecond));
      }
      details.add_workers()->set_number(i + 1);
      *details.mutable_workers(i)->mutable_ok_us() = own.Pack();
      account[i]->set_run_us(account[i]->run_us() + sum.run_us());
      account[i]->set_window_us(elapsed * kSecond);
      if (!summary.closed()) *worker[i]->mutable_so_far() = *account[i];
      if (!summary.closed() || worker[i]->gone_us() != 0) worker[i]->clear_account();
    }
    summary.set_tasks(all.count());
    summary.set_ok(all.count());
    *summary.mutable_task_us() = all.Pack();
    return FactsOf(report, details);
  }

  pb::BatchReport report;
  uint64_t elapsed = 10;
  std::array<pb::WorkerReport*, 2> worker{};
  std::array<pb::SlotAccount*, 2> account{};
  std::array<pb::HostLoad*, 2> load{};
  std::array<std::vector<uint64_t>, 2> tasks;
};

struct FindingCase {
  const char* name;
  const char* findings;  // the cause, the place and the seconds of each
  const char* words;     // a part of the first one
  void (*disturb)(Scene&);
};

// clang-format off
constexpr FindingCase kFindingCases[] = {
    {"healthy", "", "", [](Scene&) {}},
    {"a tenth late", "", "", [](Scene& s) { s.Wait(1); s.report.set_input_us(kSecond); }},
    {"a silence that delayed nothing", "", "",
     [](Scene& s) { s.Server(pb::SINK).set_silent_us(5 * kSecond); }},
    {"sleeping tasks on a busy host", "", "", [](Scene& s) { s.load[1]->set_busy_us(100); }},
    {"one GPU on each host", "", "", [](Scene& s) { s.MakeScarce("gpu"); }},
    {"tasks that read a disk, without an expected time", "", "",
     [](Scene& s) { s.report.clear_expected_us(); s.load[0]->set_disk_wait_us(19 * kSecond); }},
    {"a long task that still runs", "", "",
     [](Scene& s) { s.report.mutable_summary()->set_closed(false); s.AddLongLastTask();
                    s.tasks[0].pop_back(); s.account[0]->set_run_us(8 * kSecond); }},

    {"a stopped sink", "server_silent sink 9;", "The sink was silent for 15 s, which cost about 9",
     [](Scene& s) { s.Linger(9); s.Server(pb::SINK).set_silent_us(15 * kSecond); }},
    {"a stopped ventilator, so far", "server_silent ventilator 12;", "has cost about 12 s so far",
     [](Scene& s) { s.Wait(12); s.Server(pb::VENTILATOR).set_silent_us(13 * kSecond);
                    s.report.mutable_summary()->set_closed(false); }},
    {"a stopped ventilator beside scarce GPUs", "server_silent ventilator 7;", "",
     [](Scene& s) { s.MakeScarce("gpu", 17);
                    s.Server(pb::VENTILATOR).set_silent_us(7 * kSecond); }},
    {"a sleep of the only machine", "server_silent controller 60;", "sleep",
     [](Scene& s) { s.elapsed += 60; s.Server(pb::CONTROLLER).set_silent_us(60 * kSecond); }},
    {"a cut-off host", "worker_silent node2 4;", "Host node2 was silent for 8.0 s",
     [](Scene& s) { s.IdleNode2For8Seconds(); s.worker[1]->set_silent_us(8 * kSecond); }},
    {"a paused host", "worker_silent node2 4;", "",
     [](Scene& s) { s.IdleNode2For8Seconds(); s.worker[1]->set_silent_us(8 * kSecond);
                    s.account[1]->clear_waiting_us(); s.account[1]->set_frozen_us(16 * kSecond);
                    s.tasks[1][0] = s.tasks[1][1] = 9; }},
    {"a host that never returns", "worker_silent node2 4;", "died or stopped replying",
     [](Scene& s) { s.IdleNode2For8Seconds(); s.worker[1]->set_gone_us(6 * kSecond);
                    pb::WorkerEvent& event = *s.report.add_events();
                    event.set_kind(pb::WorkerEvent::FELL_SILENT);
                    event.set_worker(2); event.set_at_us(6 * kSecond); }},

    {"outputs fill a link", "link node2 20;", "from node2 to the sink, at 2.0 MB/s",
     [](Scene& s) { s.Linger(20); s.account[1]->set_results_link_us(29 * kSecond);
                    s.account[1]->set_results_bytes(58'000'000); }},
    {"a far worker", "link node2 4;", "A round trip",
     [](Scene& s) { s.IdleNode2For8Seconds(); s.account[1]->set_round_trip_us(kSecond); }},
    {"the submitter's link", "link submitter 8;", "beside the servers",
     [](Scene& s) { s.Wait(8); s.report.set_input_us(17 * kSecond);
                    s.report.mutable_submitter()->set_send_us(17 * kSecond);
                    s.report.mutable_submitter()->set_send_link_us(17 * kSecond); }},
    {"slow commits", "disk ventilator 6;", "needed 200 ms for a commit",
     [](Scene& s) { s.Wait(6); s.SlowCommits(pb::VENTILATOR, 14); }},
    {"uploads that wait for a stopped sink", "server_silent sink 8;", "",
     [](Scene& s) { s.Linger(9); s.Server(pb::SINK).set_silent_us(8 * kSecond);
                    s.account[1]->mutable_file_bytes()->set_link_us(24 * kSecond); }},
    {"small files fill the link", "link node1 4;", "Files waited for the link",
     [](Scene& s) { s.Fetch(4); }},
    {"small files wait for commits", "disk sink 4;", "needed 200 ms for a commit",
     [](Scene& s) { s.Fetch(4); s.SlowCommits(pb::SINK, 14); }},
    {"small files wait for longer than commits", "link node1 20;", "",
     [](Scene& s) { s.Fetch(20); s.SlowCommits(pb::SINK, 14); }},
    {"software is unpacked during commits", "software workers 4;", "",
     [](Scene& s) { s.Fetch(4); s.SlowCommits(pb::SINK, 14);
                    for (auto* each : s.account) each->set_software_us(each->files_us()); }},
    {"a slow delivery", "disk submitter 10;", "Together, that cost about 10 s",
     [](Scene& s) { s.Linger(3); s.SlowCommits(pb::SINK, 9);
                    s.report.mutable_submitter()->set_delivery_us(7 * kSecond);
                    s.report.mutable_submitter()->set_delivery_disk_us(7 * kSecond); }},
    {"slow values", "input input 30;", "the program that writes them",
     [](Scene& s) { s.Wait(30); s.report.set_input_us(39 * kSecond); }},

    {"other programs", "cpu node2 6;",
     "Other programs used 75 % of node2's CPUs, which cost about 6.0 s. Wait until they have "
     "ended, or use --not-on node2.", [](Scene& s) { s.StarveNode2(100, 25); }},
    {"the same without an expected time", "cpu node2 6;", "",
     [](Scene& s) { s.StarveNode2(100, 25); s.report.clear_expected_us(); }},
    {"steal", "cpu node2 6;", "Other virtual machines took 75 %",
     [](Scene& s) { s.StarveNode2(25, 25); s.load[1]->set_steal_us(75); }},
    {"a quota", "cpu node2 6;", "A CPU quota",
     [](Scene& s) { s.StarveNode2(25, 25); s.load[1]->set_throttled_us(37); }},
    {"too many slots", "cpu node2 6;", "ran 2 slots on 1 CPU",
     [](Scene& s) { s.StarveNode2(50, 50); s.load[1]->set_cpus(1); }},
    {"too many threads", "cpu node2 6;", "--cpus", [](Scene& s) { s.StarveNode2(100, 100); }},
    {"swapping", "memory node2 6;", "swapping",
     [](Scene& s) { s.SlowNode2(); s.load[1]->set_swap_wait_us(24 * kSecond); }},
    {"a host's disk", "disk node2 6;", "",
     [](Scene& s) { s.SlowNode2(); s.load[1]->set_disk_wait_us(24 * kSecond); }},
    {"a slow host", "slow_worker node2 6;", "Host node2 needed 4.",
     [](Scene& s) { s.SlowNode2(); }},
    {"one slow worker of a host", "slow_worker node2:7 6;", "and its software.",
     [](Scene& s) { s.SlowNode2(); s.worker[0]->set_host("node2"); }},
    {"a host with a strange name", "slow_worker a b;c 6;", "--not-on 'a b;c'",
     [](Scene& s) { s.SlowNode2(); s.worker[1]->set_host("a b;c"); }},

    {"a low expectation", "expectation tasks 10;", "2.0 times", [](Scene& s) { s.DoubleAllTasks(); }},
    {"the same on very busy hosts", "cpu node1 80;expectation tasks 10;", "likewise 1 other host",
     [](Scene& s) { s.elapsed = 100;
                    s.report.mutable_summary()->set_cpu_us(80 * kSecond);
                    s.report.mutable_summary()->set_cpu_run_us(400 * kSecond);
                    for (const int i : {0, 1}) {
                      s.tasks[i].assign(20, 10);
                      s.load[i]->set_cpu_wait_us(160 * kSecond);
                    } }},
    {"the same without the kernel's figures", "unexplained node1 10;", "no figures",
     [](Scene& s) { s.DoubleAllTasks(); s.load[0]->Clear(); s.load[1]->Clear(); }},
    {"older servers", "unexplained cluster 9;", "",
     [](Scene& s) { s.Linger(9); s.report.clear_servers(); }},
    {"scarce memory", "memory workers 10;", "--memory", [](Scene& s) { s.MakeScarce("memory"); }},
    {"a long last task beside a harmless silence", "tail tasks 6;", "--expect-from",
     [](Scene& s) { s.AddLongLastTask(); s.Server(pb::SINK).set_silent_us(5 * kSecond); }},

    {"a long last task beside another batch", "tail tasks 6;", "",
     [](Scene& s) { s.AddLongLastTask(); s.FillIdleSlots(); }},
    {"a long last task before the seal", "tail tasks 6;", "",
     [](Scene& s) { s.AddLongLastTask(); s.report.set_input_us(8 * kSecond);
                    for (auto* each : s.account) {
                      each->set_waiting_us(each->tail_us());
                      each->clear_tail_us();
                    } }},
    {"a running last task beside another batch", "", "",
     [](Scene& s) { s.AddLongLastTask(); s.FillIdleSlots();
                    s.report.mutable_summary()->set_closed(false); }},
    {"slow values beside another batch", "input input 30;", "",
     [](Scene& s) { s.Wait(30); s.report.set_input_us(39 * kSecond); s.FillIdleSlots(); }},
    {"another batch", "other_batch workers 30;", "", [](Scene& s) { s.Wait(30); s.FillIdleSlots(); }},
    {"the limit of an array", "limit batch 10;", "Raise the limit in --array above 2",
     [](Scene& s) { s.Wait(10); s.report.set_max_running(2); s.report.mutable_job();
                    for (auto* each : s.account) each->set_limited_us(each->waiting_us()); }},
    {"a time between two workers", "workers workers 6;", "had no worker",
     [](Scene& s) { s.elapsed = 26; s.worker[0]->set_gone_us(10 * kSecond);
                    s.worker[1]->set_joined_us(16 * kSecond); }},

    {"slow values, then a stopped sink", "server_silent sink 9;input input 5;", "",
     [](Scene& s) { s.Wait(5); s.report.set_input_us(14 * kSecond);
                    s.Linger(9); s.Server(pb::SINK).set_silent_us(12 * kSecond); }},
    {"four causes", "disk sink 9;input input 7;slow_worker node2 6;", "",
     [](Scene& s) { s.SlowNode2(); s.Wait(11); s.report.set_input_us(7 * kSecond);
                    s.Server(pb::VENTILATOR).set_silent_us(4 * kSecond);
                    s.Linger(9); s.SlowCommits(pb::SINK, 20); }},
};
// clang-format on

TEST(Findings, NameTheCauseThePlaceAndTheCost) {
  for (const FindingCase& each : kFindingCases) {
    SCOPED_TRACE(each.name);
    Scene scene;
    each.disturb(scene);
    const std::vector<Finding> findings = FindCauses(scene.Finish());
    std::string brief;
    for (const Finding& finding : findings)
      brief += finding.cause + " " + finding.where + " " +
               std::to_string(std::lround(finding.lost_s)) + ";";
    EXPECT_EQ(brief, each.findings);
    EXPECT_THAT(findings.empty() ? "" : findings.front().text, testing::HasSubstr(each.words));
    const std::string narrow = FindingsText(findings, 40);
    for (const auto line : absl::StrSplit(narrow, '\n')) EXPECT_LE(line.size(), 40U);
  }
}

TEST(Findings, StandBelowTheTotalsAndInJson) {
  Scene scene;
  scene.Wait(30);
  scene.report.set_input_us(39 * kSecond);
  scene.Finish();
  const TimingReport report = MakeTimingReport(scene.report);
  EXPECT_THAT(ToText(report),
              testing::HasSubstr("(4.0 times)\n\nCauses of the delay:\n1. The values"));
  EXPECT_THAT(ToRunText(report), testing::HasSubstr("\n1. The values"));
  const nlohmann::json finding = {
      {"cause", "input"}, {"where", "input"}, {"lost_s", 30}, {"text", report.findings.at(0).text}};
  EXPECT_EQ(nlohmann::json::parse(ToJson(report))["findings"], nlohmann::json::array({finding}));
}

// Deals tasks of uneven lengths to two workers with two slots each. Returns true if one looks slow.
bool FindsSlowWorker(uint64_t seed, double spread, double slowness) {
  std::mt19937_64 random(seed);
  std::array<double, 4> free_at{};
  std::array<Sketch, 2> times;
  for (uint64_t tasks = 20 + random() % 60; tasks > 0; --tasks) {
    const auto slot = static_cast<size_t>(std::ranges::min_element(free_at) - free_at.begin());
    const double us = 1e5 * std::pow(spread, static_cast<double>(random() % 1000) / 1000) *
                      (slot < 2 ? 1 : slowness);
    free_at[slot] += us;
    times[slot / 2].Add(static_cast<uint64_t>(us));
  }
  pb::BatchDetails details;
  for (const Sketch& each : times) {
    pb::WorkerDetails& worker = *details.add_workers();
    worker.set_number(details.workers_size());
    worker.set_slots(2);
    *worker.mutable_ok_us() = each.Pack();
  }
  return std::ranges::any_of(SpeedsOf({}, details),
                             [](const auto& each) { return each.second.slowness > 1; });
}

TEST(Findings, TellASlowWorkerFromUnevenTasks) {
  int accused = 0;
  int found = 0;
  for (uint64_t seed = 0; seed < 1000; ++seed) {
    accused += FindsSlowWorker(seed, 20, 1) ? 1 : 0;
    found += FindsSlowWorker(seed, 3, 4) ? 1 : 0;
  }
  EXPECT_LE(accused, 3);
  EXPECT_GE(found, 950);
}

}  // namespace
}  // namespace fanmill
