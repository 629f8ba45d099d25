#include "monitor/page/batch_view.h"

#include <algorithm>
#include <map>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "lib/core/limits.h"
#include "lib/report/time_facts.h"
#include "monitor/page/order_advice.h"
#include "monitor/page/words.h"

namespace fanmill::page {
namespace {

using WorkersByNumber = std::map<uint32_t, WorkerView>;

// Several incarnations can share a number. They become one worker.
void AddReports(const pb::BatchReport& report, WorkersByNumber& workers) {
  std::map<std::string, int> on_host;
  for (const pb::WorkerReport& reported : report.workers()) ++on_host[reported.host()];
  for (const pb::WorkerReport& reported : report.workers()) {
    WorkerView& worker = workers[reported.number()];
    const bool is_first = worker.name.empty();
    const bool pid_is_needless =
        on_host[reported.host()] == 1 && reported.name().starts_with(reported.host() + ":");
    worker.name = pid_is_needless ? reported.host() : reported.name();
    worker.slots = std::max({worker.slots, reported.slots(), reported.account().slots()});
    worker.has_account = (is_first || worker.has_account) && reported.has_account();
    const double joined_s = InSeconds(reported.joined_us());
    worker.joined_s = is_first ? joined_s : std::min(worker.joined_s, joined_s);
    if (reported.gone_us() == 0) {
      worker.gone_s.reset();
    } else if (is_first || worker.gone_s.has_value()) {
      worker.gone_s = std::max(worker.gone_s.value_or(0), InSeconds(reported.gone_us()));
    }
  }
}

void AddDetails(const pb::BatchDetails& details, WorkersByNumber& workers) {
  for (const pb::WorkerDetails& detailed : details.workers()) {
    if (detailed.number() == 0) continue;  // the sum of many workers
    WorkerView& worker = workers[detailed.number()];
    worker.details = &detailed;
    worker.slots = std::max(worker.slots, detailed.slots());
    if (worker.name.empty()) worker.name = detailed.host();
  }
}

bool HasEveryAttempt(const pb::BatchDetails& details, const TimingReport& timing) {
  uint64_t succeeded = 0;
  for (const pb::Attempt& attempt : details.attempts()) {
    if (attempt.slot() == 0 || attempt.slot() > kSlotsPerWorkerMax) return false;
    if (attempt.fate() == pb::Attempt::SUCCEEDED) ++succeeded;
  }
  return details.every_attempt() && !details.attempts().empty() && succeeded >= timing.ok;
}

void AddRows(const pb::BatchDetails& details, WorkersByNumber& workers) {
  for (const pb::Attempt& attempt : details.attempts()) {
    WorkerView& worker = workers[attempt.worker()];
    worker.slots = std::max(worker.slots, attempt.slot());
    worker.rows.resize(std::max<size_t>(worker.rows.size(), attempt.slot()));
    worker.rows[attempt.slot() - 1].push_back(&attempt);
    // A worker that is silent towards the controller can still deliver results.
    if (worker.gone_s.has_value()) worker.gone_s = std::max(*worker.gone_s, EndOf(attempt));
  }
  for (auto& [number, worker] : workers) {
    for (Attempts& row : worker.rows) std::ranges::stable_sort(row, {}, &pb::Attempt::start_us);
  }
}

// A task with several CPUs names only one of its slots, which may be any. So each attempt moves to
// the first row that is free at its start.
void PackRows(WorkerView& worker) {
  Attempts all;
  for (const Attempts& row : worker.rows) all.insert(all.end(), row.begin(), row.end());
  std::ranges::stable_sort(all, {}, &pb::Attempt::start_us);
  worker.rows.assign(std::min<size_t>(worker.places, all.size()), {});
  for (const pb::Attempt* attempt : all) {
    const auto free_at = [attempt](const Attempts& row) {
      return std::max(StartOf(*attempt), row.empty() ? 0 : EndOf(*row.back()));
    };
    std::ranges::min_element(worker.rows, {}, free_at)->push_back(attempt);
  }
}

uint64_t PeakSlots(const std::vector<WorkerView>& workers) {
  std::map<double, int64_t> added;  // by time
  int64_t peak = 0;
  for (const WorkerView& worker : workers) {
    added[worker.joined_s] += worker.slots;
    if (worker.gone_s.has_value()) added[*worker.gone_s] -= worker.slots;
    peak = std::max<int64_t>(peak, worker.slots);
  }
  int64_t slots = 0;
  for (const auto& [at_s, change] : added) {
    slots += change;
    peak = std::max(peak, slots);
  }
  return static_cast<uint64_t>(peak);
}

// Only this process knows the options of `fanmill run`, and only the replay knows a better order.
void Explain(BatchView& batch) {
  TimeFacts times = FactsOf(batch.facts.report, batch.details);
  if (batch.facts.is_local) times.way = TimeFacts::Way::kRun;
  times.has_start_delay = batch.was_delayed;
  times.order = AdviseOrder(batch);
  SetFindings(times, batch.timing);
  // The order is not worth a word beside a larger cause.
  const std::vector<Finding>& findings = batch.timing.findings;
  const auto is_about_lengths = [](const Finding& each) {
    return each.cause == "tail" || each.cause == "expectation";
  };
  if (findings.empty() || std::ranges::any_of(findings, is_about_lengths))
    batch.timing.advice = times.order;
}

}  // namespace

BatchView::BatchView(const PageFacts& page_facts)
    : facts(page_facts),
      details(facts.details),
      timing(SumTimes(facts.report)),
      causes(CausesOf(details, facts.report.withdrawn())),
      elapsed_s(facts.resumed ? 0 : InSeconds(timing.elapsed_us)),
      ran_to_end(timing.ended && timing.cancelled == 0 && !facts.report.summary().cancelled()),
      has_every_attempt(elapsed_s > 0 && HasEveryAttempt(details, timing)),
      compares_costs(ComparesCosts(facts.report, details)) {
  WorkersByNumber by_number;
  for (const WorkerTiming& worker : timing.per_worker) by_number[worker.number].timing = worker;
  AddReports(facts.report, by_number);
  AddDetails(details, by_number);
  std::map<uint32_t, WorkerSpeed> speeds = SpeedsOf(facts.report, details);
  if (has_every_attempt) AddRows(details, by_number);
  for (auto& [number, worker] : by_number) {
    worker.timing.number = number;
    worker.slots = std::clamp<uint32_t>(worker.slots, 1, kSlotsPerWorkerMax);
    worker.places = std::max(1u, worker.slots / timing.cpus);
    if (timing.cpus > 1) PackRows(worker);
    if (worker.name.empty()) worker.name = absl::StrCat("worker ", number);
    worker.speed = std::move(speeds[number]);
    workers.push_back(std::move(worker));
  }
  // Shorter names come first, so that node9 precedes node10.
  std::ranges::stable_sort(workers, {}, [](const WorkerView& worker) {
    return std::pair<size_t, std::string_view>(worker.name.size(), worker.name);
  });
  slots = PeakSlots(workers);
  const double delays_s = facts.start_delay_s * static_cast<double>(timing.tasks * slots);
  was_delayed = 2 * delays_s > InSeconds(timing.lost_us[static_cast<size_t>(Cause::kTransferring)]);
  for (const pb::WorkerDetails& worker : details.workers()) {
    failed_run_s += InSeconds(worker.failed_run_us()) * timing.cpus;
  }
  failed_run_s = std::min(failed_run_s, InSeconds(timing.run_us));
  for (const FailureCause& cause : causes) {
    if (cause.status == pb::CANCELLED) cancelled_singly += cause.failed;
  }
  if (!facts.resumed) Explain(*this);
}

Html BatchView::WorkerName(uint32_t number) const {
  for (const WorkerView& worker : workers) {
    if (worker.timing.number == number) return worker.Name();
  }
  return Fill("worker {}", number);
}

Html BatchView::TaskName(uint64_t task) const {
  const auto value = facts.values.find(task);
  if (value != facts.values.end() && !value->second.empty()) return UserText(value->second, 60);
  return Fill("task\u00a0{}", facts.number(task));
}

}  // namespace fanmill::page
