#include "lib/report/timing_report.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <numeric>
#include <sstream>

#include "lib/core/sketch.h"

namespace fanmill {
namespace {

using nlohmann::json;
using testing::ContainsRegex;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

// A schedule by hand. Two workers with two slots each, for one second: four slot-seconds.
//
//   worker 1: ran 1.5 s of tasks; what is left, 0.5 s, is the test's to place
//   worker 2: ran 1.8 s of tasks, and lost 0.2 s in the tail
struct Schedule {
  pb::BatchReport report;

  Schedule() {
    report.set_batch(7);
    report.set_complete(true);
    report.set_expected_us(3'300'000);
    pb::BatchSummary& summary = *report.mutable_summary();
    summary.set_known(true);
    summary.set_closed(true);
    summary.set_tasks(33);
    summary.set_ok(33);
    summary.set_elapsed_us(1'000'000);
    summary.set_longest_us(100'000);
    Sketch sketch;
    sketch.Add(100'000, 33);
    *summary.mutable_task_us() = sketch.Pack();
    Add(1, "north:100", 1'500'000, 15);
    Add(2, "south:200", 1'800'000, 18);
    summary.set_run_us(3'300'000);
    account(1).set_tail_us(200'000);
  }

  void Add(uint32_t number, const std::string& name, uint64_t run_us, uint64_t tasks) {
    pb::WorkerReport& worker = *report.add_workers();
    worker.set_number(number);
    worker.set_name(name);
    worker.set_tasks(tasks);
    worker.mutable_account()->set_slots(2);
    worker.mutable_account()->set_window_us(1'000'000);
    worker.mutable_account()->set_run_us(run_us);
    pb::WorkerTasks& told = *report.mutable_summary()->add_workers();
    told.set_number(number);
    told.set_tasks(tasks);
    told.set_run_us(run_us);
  }
  pb::SlotAccount& account(int worker) {
    return *report.mutable_workers(worker)->mutable_account();
  }
  pb::WorkerTasks& told(int worker) { return *report.mutable_summary()->mutable_workers(worker); }
};

uint64_t Lost(const TimingReport& timing, Cause cause) {
  return timing.lost_us[static_cast<size_t>(cause)];
}

// What must hold of any report: it adds up, as a whole and for each worker.
void ExpectAddsUp(const TimingReport& timing) {
  const auto sum = [](const LostTime& lost) {
    return std::accumulate(lost.begin(), lost.end(), uint64_t{0});
  };
  EXPECT_EQ(timing.capacity_us, timing.run_us + sum(timing.lost_us));
  uint64_t capacity = 0;
  for (const WorkerTiming& worker : timing.per_worker) {
    EXPECT_EQ(worker.capacity_us, worker.run_us + sum(worker.lost_us));
    capacity += worker.capacity_us;
  }
  EXPECT_EQ(timing.capacity_us, capacity);
}

// The half second of worker 1 that is left, placed where the worker's account has a state for it.
struct Placed {
  Cause cause;
  void (pb::SlotAccount::*set)(uint64_t);
};

class IdleCause : public testing::TestWithParam<Placed> {};

TEST_P(IdleCause, IsNamedAndNothingElseIs) {
  Schedule schedule;
  (schedule.account(0).*GetParam().set)(500'000);
  const TimingReport timing = MakeTimingReport(schedule.report);
  ExpectAddsUp(timing);
  EXPECT_EQ(timing.capacity_us, 4'000'000u);
  EXPECT_EQ(timing.run_us, 3'300'000u);
  for (size_t i = 0; i < kCauses; ++i) {
    const auto cause = static_cast<Cause>(i);
    const uint64_t tail = cause == Cause::kTail ? 200'000 : 0;  // of worker 2
    EXPECT_EQ(Lost(timing, cause), tail + (cause == GetParam().cause ? 500'000 : 0))
        << CauseName(cause);
  }
  const json parsed = json::parse(ToJson(timing));
  const std::string name(CauseName(GetParam().cause));
  EXPECT_EQ(parsed["per_worker"][0]["lost"][name], 0.5);
}

INSTANTIATE_TEST_SUITE_P(
    Account, IdleCause,
    testing::Values(Placed{Cause::kStarting, &pb::SlotAccount::set_starting_us},
                    Placed{Cause::kWaiting, &pb::SlotAccount::set_waiting_us},
                    Placed{Cause::kBackingOff, &pb::SlotAccount::set_backing_off_us},
                    Placed{Cause::kTransferring, &pb::SlotAccount::set_transferring_us},
                    Placed{Cause::kOtherBatch, &pb::SlotAccount::set_other_us},
                    Placed{Cause::kTail, &pb::SlotAccount::set_tail_us},
                    Placed{Cause::kDraining, &pb::SlotAccount::set_draining_us}),
    [](const auto& info) { return std::string(CauseName(info.param.cause)); });

TEST(Lost, APauseIsTakenOutOfTheWaitingTime) {  // R155
  Schedule schedule;
  schedule.account(0).set_waiting_us(500'000);
  schedule.account(0).set_paused_us(400'001);
  const TimingReport timing = MakeTimingReport(schedule.report);
  ExpectAddsUp(timing);
  EXPECT_EQ(timing.capacity_us, 4'000'000u);
  EXPECT_EQ(Lost(timing, Cause::kWaiting), 99'999u);
  EXPECT_EQ(json::parse(ToJson(timing))["lost"]["paused"], 0.400001);
  EXPECT_THAT(ToText(timing), ContainsRegex("\n  paused +0.400 s +10.0 %"));

  schedule.account(0).set_waiting_us(900'000);  // more than the slots had
  schedule.account(0).set_paused_us(UINT64_MAX);
  EXPECT_EQ(Lost(MakeTimingReport(schedule.report), Cause::kPaused), 500'000u);
}

TEST(Lost, TheWaitForFilesIsTakenOutOfTheTransferringTime) {  // R182
  Schedule schedule;
  schedule.account(0).set_transferring_us(500'000);
  EXPECT_THAT(ToJson(MakeTimingReport(schedule.report)), Not(HasSubstr("file")));
  EXPECT_THAT(ToText(MakeTimingReport(schedule.report)), Not(ContainsRegex("[Ff]iles")));

  schedule.account(0).set_files_us(400'000);
  const TimingReport timing = MakeTimingReport(schedule.report);
  ExpectAddsUp(timing);
  EXPECT_EQ(Lost(timing, Cause::kTransferring), 100'000u);
  EXPECT_EQ(json::parse(ToJson(timing))["lost"]["files"], 0.4);
  EXPECT_THAT(ToText(timing), ContainsRegex("\n  waiting for files +0.400 s +10.0 %"));
  EXPECT_THAT(ToRunText(timing), HasSubstr("400.0 ms  waiting for files\n"));

  schedule.account(0).set_files_us(UINT64_MAX);
  EXPECT_EQ(Lost(MakeTimingReport(schedule.report), Cause::kFiles), 500'000u);
}

TEST(Lost, TheWaitForSoftwareIsACauseOfItsOwn) {  // R209
  Schedule schedule;
  schedule.account(0).set_transferring_us(500'000);
  schedule.account(0).set_files_us(400'000);
  EXPECT_THAT(ToJson(MakeTimingReport(schedule.report)), Not(HasSubstr("software")));

  schedule.account(0).set_software_us(300'000);
  const TimingReport timing = MakeTimingReport(schedule.report);
  ExpectAddsUp(timing);
  EXPECT_EQ(Lost(timing, Cause::kFiles), 100'000u);
  EXPECT_EQ(json::parse(ToJson(timing))["lost"]["software"], 0.3);
  EXPECT_THAT(ToText(timing), ContainsRegex("\n  waiting for software +0.300 s"));

  schedule.account(0).set_software_us(UINT64_MAX);
  EXPECT_EQ(Lost(MakeTimingReport(schedule.report), Cause::kSoftware), 400'000u);
}

TEST(Files, TheBytesOfAllAccountsOfAWorkerAddUp) {  // R182
  Schedule schedule;
  pb::FileBytes& bytes = *schedule.account(0).mutable_file_bytes();
  bytes.set_fetched(3 << 20);
  bytes.set_cached(1024);
  bytes.set_in_place(5);
  bytes.set_returned(7);
  bytes.set_from_peers(9);
  bytes.set_from_remote(11);
  bytes.set_to_remote(13);
  *schedule.report.add_workers() = schedule.report.workers(0);
  const TimingReport timing = MakeTimingReport(schedule.report);
  EXPECT_EQ(json::parse(ToJson(timing))["per_worker"][0]["file_bytes"],
            json::parse(R"({"fetched": 6291456, "cached": 2048, "in_place": 10, "returned": 14,
                            "from_peers": 18, "from_remote": 22, "to_remote": 26})"));
  EXPECT_THAT(ToText(timing),
              ContainsRegex("1  north:100 +6 MiB +2 KiB +10 bytes +14 bytes +18 bytes\n"));
  EXPECT_THAT(ToText(timing), ContainsRegex("uploaded\n +1  north:100 +22 bytes +26 bytes\n"));
}

TEST(Lost, TheIdleTimeAfterAHaltIsTailAndNoPause) {  // R156
  Schedule schedule;
  const uint64_t tail_us = Lost(MakeTimingReport(schedule.report), Cause::kTail);
  schedule.account(0).set_waiting_us(400'000);
  schedule.account(0).set_paused_us(400'000);
  schedule.report.mutable_halted()->set_why("1 task failed");
  const TimingReport timing = MakeTimingReport(schedule.report);
  ExpectAddsUp(timing);
  EXPECT_EQ(Lost(timing, Cause::kPaused), 0u);
  EXPECT_EQ(Lost(timing, Cause::kTail), tail_us + 400'000);
}

TEST(Durability, IsToldToProgramsAlwaysAndToPeopleWhenACrashWouldLoseSomething) {
  Schedule schedule;
  const auto text_and_json = [&](pb::Durability durability) {
    schedule.report.set_durability(durability);
    const TimingReport timing = MakeTimingReport(schedule.report);
    return std::make_pair(ToText(timing), json::parse(ToJson(timing))["durability"]);
  };
  const auto [full, full_json] = text_and_json(pb::DURABLE_ON_DISK);
  EXPECT_EQ(full_json, "full");
  EXPECT_EQ(full.find("Durability"), std::string::npos);
  const auto [os, os_json] = text_and_json(pb::DURABLE_IN_OS);
  EXPECT_EQ(os_json, "os");
  EXPECT_NE(os.find("Durability: os (a crash of"), std::string::npos);
  EXPECT_EQ(text_and_json(pb::DURABLE_IN_MEMORY).second, "memory");
  EXPECT_EQ(text_and_json(static_cast<pb::Durability>(77)).second, "unknown");
}

TEST(Lost, HandlingIsWhereTheSlotWasTakenAndItsTasksClockDidNotRun) {
  Schedule schedule;
  schedule.account(0).set_run_us(2'000'000);  // 1.5 s by the tasks' own clocks
  const TimingReport timing = MakeTimingReport(schedule.report);
  ExpectAddsUp(timing);
  EXPECT_EQ(Lost(timing, Cause::kHandling), 500'000u);
  EXPECT_EQ(Lost(timing, Cause::kRetrying), 0u);
}

TEST(Lost, RetryingIsFailedAttemptsThatWereRepeated) {
  // Worker 1 ran a first attempt for 0.4 s that failed; its repetition is among the 1.5 s. Its slot
  // was taken 0.1 s longer than the tasks' clocks ran.
  Schedule schedule;
  schedule.account(0).set_run_us(1'900'000);
  schedule.account(0).set_retrying_us(100'000);
  schedule.told(0).set_failed_us(400'000);
  const TimingReport timing = MakeTimingReport(schedule.report);
  ExpectAddsUp(timing);
  EXPECT_EQ(Lost(timing, Cause::kRetrying), 400'000u);
  EXPECT_EQ(Lost(timing, Cause::kHandling), 100'000u);
}

TEST(Lost, RetryingIsAlsoAFurtherAttemptWhoseResultCameLate) {
  Schedule schedule;
  schedule.account(0).set_retrying_us(500'000);
  schedule.report.mutable_summary()->set_late(5);
  const TimingReport timing = MakeTimingReport(schedule.report);
  ExpectAddsUp(timing);
  EXPECT_EQ(Lost(timing, Cause::kRetrying), 500'000u);
  EXPECT_EQ(Lost(timing, Cause::kHandling), 0u);
}

TEST(Lost, NothingOfAFurtherAttemptThatBecameTheEnd) {
  Schedule schedule;
  schedule.account(0).set_run_us(1'000'000);
  schedule.account(0).set_retrying_us(500'000);  // in the tasks' 1.5 s
  schedule.account(0).set_tail_us(500'000);
  const TimingReport timing = MakeTimingReport(schedule.report);
  ExpectAddsUp(timing);
  EXPECT_EQ(Lost(timing, Cause::kRetrying), 0u);
  EXPECT_EQ(Lost(timing, Cause::kTail), 700'000u);
}

TEST(Report, RelatesTheRunToWhatWouldHaveBeenPossible) {
  Schedule schedule;
  schedule.account(0).set_waiting_us(500'000);
  const TimingReport timing = MakeTimingReport(schedule.report);
  EXPECT_EQ(timing.slots, 4);
  EXPECT_EQ(timing.lower_bound_us, 825'000u);  // 3.3 s on four slots
  EXPECT_DOUBLE_EQ(*timing.bound_ratio, 0.825);
  EXPECT_DOUBLE_EQ(*timing.efficiency, 0.825);
  EXPECT_DOUBLE_EQ(*timing.speedup, 3.3);
}

TEST(Report, IsBoundByTheLongestTaskWhenThatIsMore) {
  Schedule schedule;
  schedule.report.mutable_summary()->set_longest_us(950'000);
  const TimingReport timing = MakeTimingReport(schedule.report);
  EXPECT_EQ(timing.lower_bound_us, 950'000u);
  EXPECT_DOUBLE_EQ(*timing.bound_ratio, 0.95);
}

TEST(Report, CountsSlotsOfAWorkerThatCameLateByTheTimeItOffered) {
  Schedule schedule;
  schedule.account(1).set_run_us(900'000);  // worker 2 came after half of the time
  schedule.account(1).set_tail_us(100'000);
  schedule.account(1).set_window_us(500'000);
  schedule.told(1).set_run_us(900'000);
  schedule.account(0).set_tail_us(500'000);
  const TimingReport timing = MakeTimingReport(schedule.report);
  ExpectAddsUp(timing);
  EXPECT_EQ(timing.capacity_us, 3'000'000u);
  EXPECT_EQ(timing.slots, 3);
  EXPECT_EQ(timing.per_worker[1].capacity_us, 1'000'000u);
}

TEST(Report, OffersNoSlotForLongerThanTheBatchTook) {
  Schedule schedule;
  schedule.account(0).set_window_us(1'300'000);  // 0.3 s too long: 1.1 s are idle, 0.5 s were
  schedule.account(0).set_tail_us(400'000);
  schedule.account(0).set_waiting_us(700'000);
  const TimingReport timing = MakeTimingReport(schedule.report);
  ExpectAddsUp(timing);
  EXPECT_EQ(timing.slots, 4);
  EXPECT_EQ(timing.per_worker[0].capacity_us, 2'000'000u);
  EXPECT_EQ(timing.run_us, 3'300'000u);
  EXPECT_EQ(Lost(timing, Cause::kTail), 200'000u) << "that of worker 2 stays";
  EXPECT_EQ(Lost(timing, Cause::kWaiting), 500'000u);
}

TEST(Report, CountsNoTimeAsLostInWhichATaskRanByItsOwnClock) {
  Schedule schedule;
  schedule.account(0).set_run_us(1'400'000);  // 0.1 s of it lies outside of the account
  schedule.account(0).set_waiting_us(600'000);
  const TimingReport timing = MakeTimingReport(schedule.report);
  ExpectAddsUp(timing);
  EXPECT_EQ(timing.capacity_us, 4'000'000u);
  EXPECT_EQ(Lost(timing, Cause::kWaiting), 500'000u);
}

TEST(Report, HasNoMoreSlotsThanThereAreAlsoWhenTasksClocksSaySo) {
  Schedule schedule;
  schedule.account(0).set_waiting_us(500'000);
  schedule.told(0).set_run_us(2'600'000);
  const TimingReport timing = MakeTimingReport(schedule.report);
  ExpectAddsUp(timing);
  EXPECT_EQ(timing.slots, 4);
  EXPECT_EQ(timing.per_worker[0].capacity_us, 2'600'000u) << "what ran, ran";
  EXPECT_EQ(timing.lost_us[static_cast<size_t>(Cause::kTail)], 200'000u) << "of worker 2";
}

TEST(Report, NamesWorkersWithoutAccountAndAddsUpAllTheSame) {
  Schedule schedule;
  schedule.report.mutable_workers()->RemoveLast();
  schedule.report.set_complete(false);
  schedule.report.add_missing("south:200");
  schedule.account(0).set_tail_us(500'000);
  const TimingReport timing = MakeTimingReport(schedule.report);
  ExpectAddsUp(timing);
  EXPECT_EQ(timing.run_us, 3'300'000u);
  EXPECT_EQ(timing.capacity_us, 3'800'000u);  // two slot-seconds, and what ran elsewhere
  EXPECT_EQ(timing.per_worker.size(), 2u);
  const json parsed = json::parse(ToJson(timing));
  EXPECT_EQ(parsed["complete"], false);
  EXPECT_EQ(parsed["missing"], json::array({"south:200"}));
  const std::string text = ToText(timing);
  EXPECT_THAT(text, HasSubstr("Incomplete report: these workers have not sent their idle times:\n"
                              "  south:200\n"));
  EXPECT_THAT(text, Not(HasSubstr("Wall"))) << "of slots that nobody knows";
  EXPECT_THAT(text, ContainsRegex(" 2 +[?] +[0-9]+ +[0-9.]+ +[?]"));
}

TEST(Report, AddsUpBothAccountsOfAWorkerThatCameBack) {
  Schedule schedule;
  schedule.report.mutable_workers(1)->set_number(1);
  schedule.told(1).set_number(1);
  schedule.account(0).set_tail_us(500'000);
  const TimingReport timing = MakeTimingReport(schedule.report);
  ExpectAddsUp(timing);
  ASSERT_EQ(timing.per_worker.size(), 1u);
  EXPECT_EQ(timing.per_worker[0].capacity_us, 4'000'000u);
  EXPECT_EQ(timing.per_worker[0].tasks, 33u);
}

TEST(Report, OfNothingHasNoRatios) {
  pb::BatchReport nothing;
  nothing.set_batch(1);
  const TimingReport timing = MakeTimingReport(nothing);
  ExpectAddsUp(timing);
  const json parsed = json::parse(ToJson(timing));
  EXPECT_TRUE(parsed["bound_ratio"].is_null());
  EXPECT_TRUE(parsed["efficiency"].is_null());
  EXPECT_TRUE(parsed["speedup"].is_null());
  EXPECT_TRUE(parsed["expected_s"].is_null());
  EXPECT_EQ(parsed["task_seconds"], json::object());
  EXPECT_THAT(ToText(timing), HasSubstr("Incomplete report: the batch has not ended yet."));
}

TEST(Json, HasTheFieldsOfItsSchemaInTheirOrder) {
  Schedule schedule;
  schedule.account(0).set_waiting_us(500'000);
  const std::string text = ToJson(MakeTimingReport(schedule.report));
  const auto parsed = nlohmann::ordered_json::parse(text);
  std::vector<std::string> keys;
  for (const auto& [key, value] : parsed.items()) keys.push_back(key);
  EXPECT_THAT(
      keys, ElementsAre("schema", "batch", "complete", "missing", "durability", "tasks", "ok",
                        "failed", "cancelled", "slots", "workers", "elapsed_s", "expected_s",
                        "run_s", "capacity_s", "lower_bound_s", "bound_ratio", "efficiency",
                        "speedup", "cost_ratio", "lost", "per_worker", "task_seconds", "owner",
                        "retry_of", "halted", "cpu_s", "cpu_ratio", "peak_memory", "longest_first",
                        "cancel_reason", "cpus", "task_run_s", "memory_bytes", "memory_retries",
                        "smaller_needs", "other_owners", "scarce", "findings"));
  EXPECT_EQ(parsed["schema"], "fanmill.report/1");
  EXPECT_EQ(parsed["tasks"], 33);
  EXPECT_EQ(parsed["slots"], 4);
  EXPECT_EQ(parsed["workers"], 2);
  EXPECT_EQ(parsed["elapsed_s"], 1.0);
  EXPECT_EQ(parsed["expected_s"], 3.3);
  EXPECT_EQ(parsed["capacity_s"], 4.0);
  EXPECT_EQ(parsed["lost"]["waiting"], 0.5);
  EXPECT_EQ(parsed["lost"].size(), kCauses - 2) << "all but files and software";
  EXPECT_EQ(parsed["per_worker"][1]["name"], "south:200");
  EXPECT_EQ(parsed["task_seconds"]["max"], 0.1);
  EXPECT_NEAR(parsed["task_seconds"]["p50"].get<double>(), 0.1, 0.001);
}

TEST(Text, OpensWithTheGuidesTwoLinesAndFitsAScreen) {
  Schedule schedule;
  schedule.account(0).set_waiting_us(500'000);
  const std::string text = ToText(MakeTimingReport(schedule.report));
  EXPECT_THAT(text, testing::StartsWith("Total expected cost: 3300 msec\n"
                                        "Total elapsed time: 1000 msec\n"));
  EXPECT_THAT(text, HasSubstr("waiting for tasks                 0.500 s    12.5 %"));
  EXPECT_THAT(text, Not(HasSubstr("draining")));  // what cost nothing is not shown
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) EXPECT_LE(line.size(), 80u) << line;
}

TEST(RunText, FitsFortyColumnsAndNamesNoPartOfACluster) {
  Schedule schedule;
  schedule.report.clear_expected_us();
  for (auto set : {&pb::SlotAccount::set_waiting_us, &pb::SlotAccount::set_retrying_us,
                   &pb::SlotAccount::set_backing_off_us, &pb::SlotAccount::set_transferring_us}) {
    (schedule.account(0).*set)(125'000);
  }
  const std::string text = ToRunText(MakeTimingReport(schedule.report));
  EXPECT_THAT(text, testing::StartsWith("Total elapsed time: 1000 msec\n33 tasks, 33 ok, 0 failed\n"
                                        "\nHow the slots spent their time:\n"
                                        "  82.5%   3.30 s  running tasks\n"
                                        "   3.1% 125.0 ms  waiting for values\n"));
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) EXPECT_LE(line.size(), 40u) << line;
  for (const char* part : {"batch", "worker", "ventilator", "sink"}) {
    EXPECT_THAT(text, Not(HasSubstr(part)));
  }
}

TEST(RunText, CountsAllTasksAndLeavesOutCausesThatCostNothingToSpeakOf) {
  Schedule schedule;
  schedule.account(0).set_waiting_us(1'000);
  schedule.report.mutable_summary()->set_cancelled_tasks(2);
  const std::string text = ToRunText(MakeTimingReport(schedule.report));
  EXPECT_THAT(text, HasSubstr("\n35 tasks, 33 ok, 0 failed\n2 tasks stopped or not started\n"));
  EXPECT_THAT(text, Not(HasSubstr("waiting for values")));
}

TEST(Text, ComparesWorkWithWorkAndElapsedTimeWithTheBestPossible) {
  Schedule schedule;
  schedule.account(0).set_waiting_us(500'000);
  schedule.report.set_expected_us(1'100'000);
  const TimingReport timing = MakeTimingReport(schedule.report);
  EXPECT_DOUBLE_EQ(*timing.cost_ratio, 3);
  EXPECT_THAT(ToText(timing),
              HasSubstr("\nWork: expected 1.10 s, took 3.30 s (3.0 times)\n"
                        "Wall: best possible 825.0 ms on 4 slots, took 1.00 s (1.21 times)\n"));
  EXPECT_THAT(ToRunText(timing),
              HasSubstr("\nTime on a single slot: 3.30 s\nExpected on a single slot: 1.10 s\n"));
  schedule.report.clear_expected_us();
  EXPECT_THAT(ToText(MakeTimingReport(schedule.report)), HasSubstr("\nWork: took 3.30 s\nWall: "));
}

TEST(Text, DoesNotCompareTheWorkOfABatchThatDidNotDoAll) {
  Schedule schedule;
  schedule.report.mutable_summary()->set_cancelled_tasks(4);
  EXPECT_THAT(ToText(MakeTimingReport(schedule.report)),
              HasSubstr("\nWork: expected 3.30 s, took 3.30 s\n"));
  schedule.report.mutable_summary()->set_closed(false);
  const std::string so_far = ToText(MakeTimingReport(schedule.report));
  EXPECT_THAT(so_far, HasSubstr("\nWork: expected 3.30 s, so far 3.30 s\n"));
  EXPECT_THAT(so_far, Not(HasSubstr("Wall")));
}

TEST(Text, SaysWhenNoCostWasDeclared) {
  Schedule schedule;
  schedule.report.clear_expected_us();
  EXPECT_THAT(ToText(MakeTimingReport(schedule.report)),
              testing::StartsWith("Total expected cost: not declared\n"));
}

TEST(Text, EscapesWhatPeersCallThemselves) {
  Schedule schedule;
  schedule.report.mutable_workers(0)->set_name("evil\x1b[2J\nname");
  const std::string text = ToText(MakeTimingReport(schedule.report));
  EXPECT_THAT(text, Not(HasSubstr("\x1b")));
  EXPECT_THAT(text, Not(HasSubstr("\nname")));
}

TEST(Text, ShowsOnlySoManyWorkers) {
  Schedule schedule;
  for (uint32_t number = 3; number <= 66; ++number) schedule.Add(number, "w", 2'000'000, 1);
  EXPECT_THAT(ToText(MakeTimingReport(schedule.report)), HasSubstr("and 2 more"));
}

}  // namespace
}  // namespace fanmill
