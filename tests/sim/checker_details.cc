// The details of an ended batch agree with its results, through every crash of the sink, and the
// accounts of its report add up. R95, R142
#include <algorithm>
#include <numeric>
#include <string>
#include <utility>

#include "lib/details/causes.h"
#include "lib/details/limits.h"
#include "lib/report/timing_report.h"
#include "tests/sim/checker.h"

namespace fanmill::sim {

void Checker::OnDetails(uint32_t plan_index, const v1::BatchDetails& details) {
  const auto expect = [&](bool holds, const std::string& what) {
    if (!holds) Fail("plan " + std::to_string(plan_index) + ": in its details, " + what);
  };
  const BatchPlan& plan = plan_.batches[plan_index];
  const Seen& seen = seen_[plan_index];
  const v1::BatchSummary& summary = details.summary();
  uint64_t failed = 0;
  for (const FailureCause& cause : CausesOf(details)) {
    failed += cause.failed;
    const std::string rest = cause.line.substr(std::min(cause.line.size(), cause.line.find(':')));
    const bool is_huge = !plan.huge.empty() && rest.starts_with(": the output needs");  // R188
    expect(cause.status != v1::FAILED || rest == ": failed" || is_huge, "a cause is " + cause.line);
  }
  expect(failed == summary.failed(), "the causes do not add up to the failed tasks");
  const auto& own_folders = summary.own_directory_hosts();  // R289
  for (const std::string& host : own_folders) {
    expect(plan.HasOwnFolderOn(host), host + " has no folder of its own");
    coverage_.Count("seen.own_folder");
  }
  if (dropped_.contains(summary.batch())) return;
  coverage_.Count("seen.details");
  uint64_t ok = 0;
  uint64_t run_us = 0;
  for (const v1::WorkerDetails& worker : details.workers()) {
    expect(worker.ok() == 0 || !plan.HasOwnFolderOn(worker.host()) ||
               own_folders.size() == kOwnDirectoryHostsMax ||
               std::ranges::count(own_folders, worker.host()) == 1,
           "the own folder of " + worker.host() + " is missing");
    ok += worker.ok();
    run_us += worker.ok_run_us() + worker.failed_run_us();
    const uint64_t film_us =
        std::accumulate(worker.worked_us().begin(), worker.worked_us().end(), uint64_t{0});
    expect(film_us == worker.ok_run_us(), "a film does not add up to its run times");
  }
  expect(ok == summary.ok() && run_us == summary.run_us(), "the workers differ from the summary");
  if (!details.every_attempt()) return;
  std::set<uint64_t> ended;
  for (const v1::Attempt& attempt : details.attempts()) {
    const std::string task = "task " + std::to_string(attempt.task());
    if (!plan.plain) {  // R140
      const auto cost_us = static_cast<uint64_t>(plan.costs ? plan.Run(attempt.task()).count() : 0);
      expect(attempt.cost_us() == cost_us, task + " has another cost than was declared");
    }
    if (attempt.fate() == v1::Attempt::REPEATED) continue;
    const auto row = seen.terminal.find(attempt.task());
    expect(ended.insert(attempt.task()).second && row != seen.terminal.end() &&
               row->second.status() == attempt.status() &&
               row->second.run_us() == attempt.run_us() && row->second.slot() == attempt.slot(),
           task + " ends otherwise than in the results");
  }
  for (const auto& [task, row] : seen.terminal) {
    expect(row.worker() == 0 || ended.contains(task),
           "task " + std::to_string(task) + " has no end");
  }
}

void Checker::CheckTiming(uint32_t plan_index, const v1::BatchReport& report) {
  const TimingReport timing = MakeTimingReport(report);
  const uint64_t parts =
      std::accumulate(timing.lost_us.begin(), timing.lost_us.end(), timing.run_us);
  if (!timing.complete || parts == timing.capacity_us) return;
  Fail("plan " + std::to_string(plan_index) + ": the parts of its report are " +
       std::to_string(parts) + " us, not " + std::to_string(timing.capacity_us));
}

// Every slot is at each moment in exactly one state.
void Checker::CheckAccount(uint32_t plan_index, const v1::WorkerReport& worker) {
  const auto expect = [&](bool holds, const std::string& what) {
    if (!holds) Fail("plan " + std::to_string(plan_index) + ": " + what);
  };
  const v1::SlotAccount& a = worker.account();
  const uint64_t parts = a.run_us() + a.retrying_us() + a.other_us() + a.starting_us() +
                         a.transferring_us() + a.waiting_us() + a.tail_us() + a.draining_us() +
                         a.stopped_us() + a.backing_off_us();
  expect(parts == a.slots() * a.window_us(),
         "the parts of worker " + std::to_string(worker.number()) + "'s slot account are " +
             std::to_string(parts) + " us, not " + std::to_string(a.slots() * a.window_us()));
  const std::pair<std::string, uint64_t> causes[] = {{"paused", a.paused_us()},  // R155, R171
                                                     {"limited", a.limited_us()},
                                                     {"unfit", a.unfit_us()},
                                                     {"reserved", a.reserved_us()},
                                                     {"blocked", a.blocked_us()}};
  uint64_t explained_us = 0;
  for (const auto& [cause, us] : causes) {
    explained_us += us;
    if (us > 0) coverage_.Count("seen." + cause + "_slots");
  }
  expect(explained_us <= a.waiting_us(), "the causes of the waits are longer than the waits");
  expect(a.files_us() <= a.transferring_us(), "the wait for files is longer than its whole");
  const BatchPlan& plan = plan_.batches[plan_index];
  expect(a.limited_us() == 0 || plan.max_running != 0, "slots waited for a limit that it lacks");
  expect(a.blocked_us() == 0 || plan.after_each.has_value(), "slots waited for no earlier batch");
  uint64_t others_us = 0;
  for (const v1::OwnerTime& other : a.others()) others_us += other.us();
  if (others_us > 0) coverage_.Count("seen.slots_of_other_owners");
  expect(others_us <= a.other_us(), "the other owners had more time than the other batches");
}

}  // namespace fanmill::sim
