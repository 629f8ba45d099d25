#include "tests/page/made_batch.h"

#include <algorithm>
#include <cmath>
#include <set>
#include <tuple>
#include <vector>

#include "absl/strings/str_cat.h"
#include "lib/core/sketch.h"
#include "lib/details/details_fold.h"

namespace fanmill::page {
namespace {

// From 0 to 1, the same for the same arguments.
double Scatter(uint64_t task, uint64_t salt) {
  uint64_t bits = (task + 1) * 0x9e3779b97f4a7c15 + salt * 0xd1b54a32d192ed03;
  bits = (bits ^ bits >> 31) * 0xbf58476d1ce4e5b9;
  return static_cast<double>((bits ^ bits >> 29) >> 11) / 0x1p53;
}

double Bell(uint64_t task, uint64_t salt) {
  return Scatter(task, salt) + Scatter(task, salt + 1) + Scatter(task, salt + 2) - 1.5;
}

class MadeRun {
 public:
  explicit MadeRun(const Plan& plan) : plan_(plan) {
    for (uint32_t number = 1; number <= plan.workers; ++number) {
      pb::WorkerReport& worker = *facts_.report.add_workers();
      worker.set_number(number);
      worker.set_host(absl::StrCat("node", number, plan.text));
      worker.set_name(worker.host() + ":77");
      worker.set_slots(plan.slots);
      worker.mutable_account()->set_slots(plan.slots);
      summary().add_workers()->set_number(number);
      for (uint32_t slot = 1; slot <= plan.slots; ++slot) free_.emplace(0, number, slot);
    }
  }

  void RunAttempt(uint64_t task, uint32_t attempt) {
    AttemptSpan span = Place(task, attempt > 1 && plan_.retry_follows);
    const auto index = static_cast<int>(span.worker - 1);
    pb::WorkerReport& worker = *facts_.report.mutable_workers(index);
    pb::SlotAccount& account = *worker.mutable_account();
    pb::WorkerTasks& totals = *summary().mutable_workers(index);
    const uint64_t run_us = span.run_us * span.tasks;
    account.set_run_us(account.run_us() + run_us);
    account.set_transferring_us(account.transferring_us() + plan_.gap_us);
    pb::ResultChunk chunk;
    chunk.set_host(worker.host());
    chunk.set_origin_unix_us(1'797'937'380'000'000);
    span.serial = fold_.attempts().Add(span, attempt, chunk);
    if (span.status == pb::OK) {
      summary().set_ok(summary().ok() + span.tasks);
    } else if (!RecordFailure(span, attempt, worker.host())) {
      return totals.set_failed_us(totals.failed_us() + run_us);
    }
    totals.set_tasks(totals.tasks() + span.tasks);
    totals.set_run_us(totals.run_us() + run_us);
    task_us_.Add(span.run_us, span.tasks);
    summary().set_longest_us(std::max(summary().longest_us(), span.run_us));
    facts_.report.set_expected_us(facts_.report.expected_us() + span.cost_us * span.tasks);
  }

  PageFacts Finish() && {
    summary().set_closed(true);
    summary().set_tasks(plan_.tasks);
    *summary().mutable_task_us() = task_us_.Pack();
    summary().set_elapsed_us(std::get<0>(*free_.rbegin()));
    for (const auto& [free_us, number, slot] : free_) {
      auto& account =
          *facts_.report.mutable_workers(static_cast<int>(number - 1))->mutable_account();
      account.set_tail_us(account.tail_us() + summary().elapsed_us() - free_us);
    }
    if (plan_.last_worker_dies_us != 0) RecordDeath();
    facts_.report.set_batch(3);
    facts_.report.set_phase(summary().failed() > 0 ? pb::BATCH_FAILED : pb::DONE);
    facts_.report.set_name("thumbnails" + plan_.text);
    facts_.command = "./thumbnail {photo}" + plan_.text;
    facts_.details = fold_.Read(pb::DetailsRequest::ALL, summary().ok());
    for (const uint64_t task : TasksNamedOnPage(facts_.details)) {
      facts_.values[task] = absl::StrCat("IMG_", task, ".jpg", plan_.text);
    }
    return std::move(facts_);
  }

 private:
  pb::BatchSummary& summary() { return *facts_.report.mutable_summary(); }

  AttemptSpan Place(uint64_t task, bool follows) {
    for (;; follows = false) {
      const auto [free_us, number, slot] =
          free_.extract(follows ? free_.find(latest_) : free_.begin()).value();
      const double slowness = number == 1 ? plan_.first_worker_slowness : 1;
      const AttemptSpan span{
          .task = task,
          .tasks = plan_.exit_code(task) == 0 ? plan_.span : 1,
          .worker = number,
          .slot = slot,
          .start_us = free_us + plan_.gap_us,
          .run_us = static_cast<uint64_t>(static_cast<double>(plan_.run_us(task)) * slowness),
          .cost_us = plan_.cost_us(task),
          .status = plan_.exit_code(task) == 0 ? pb::OK : pb::FAILED};
      const uint64_t end_us = span.start_us + span.run_us * span.tasks;
      const bool is_mortal = number == plan_.workers && plan_.last_worker_dies_us != 0;
      if (is_mortal && end_us > plan_.last_worker_dies_us) continue;
      latest_ = *free_.emplace(end_us, number, slot).first;
      return span;
    }
  }

  // Returns true if the attempt is the end of its task.
  bool RecordFailure(const AttemptSpan& span, uint32_t attempt, const std::string& host) {
    const auto code = static_cast<int32_t>(plan_.exit_code(span.task));
    FailureGroups& failures = fold_.failures();
    const uint32_t group =
        failures.GroupOf(pb::FAILED, code, "thumbnail: premature end of JPEG data" + plan_.text);
    failures.AddAttempt(group, span.worker, host);
    if (attempt == 1) return false;
    failures.TakeBackAttempt(group, span.worker);
    failures.AddTask(group, span.task, attempt);
    fold_.attempts().EndTask(span);
    summary().set_failed(summary().failed() + 1);
    return true;
  }

  void RecordDeath() {
    pb::WorkerReport& worker = *facts_.report.mutable_workers()->rbegin();
    worker.clear_account();
    worker.set_gone_us(plan_.last_worker_dies_us);
    pb::WorkerEvent& event = *facts_.report.add_events();
    event.set_kind(pb::WorkerEvent::DIED);
    event.set_at_us(worker.gone_us());
    event.set_worker(worker.number());
    event.set_death("signal 9" + plan_.text);
  }

  const Plan& plan_;
  PageFacts facts_;
  DetailsFold fold_;
  Sketch task_us_;
  std::set<std::tuple<uint64_t, uint32_t, uint32_t>> free_;  // time, worker, slot
  std::tuple<uint64_t, uint32_t, uint32_t> latest_;          // the slot of the latest attempt
};

}  // namespace

PageFacts MakeBatch(const Plan& plan) {
  MadeRun run(plan);
  for (uint64_t task = 0; task < plan.tasks; task += plan.span) {
    run.RunAttempt(task, 1);
    if (plan.exit_code(task) != 0) run.RunAttempt(task, 2);
  }
  return std::move(run).Finish();
}

void AddUsage(PageFacts& facts) {
  pb::BatchSummary& summary = *facts.report.mutable_summary();
  for (const pb::WorkerTasks& worker : summary.workers()) {
    summary.set_cpu_run_us(summary.cpu_run_us() + worker.run_us());
  }
  summary.set_cpu_us(summary.cpu_run_us() / 100 * 97);
  summary.set_largest_peak_kib(6'550'000);
  summary.set_largest_peak_task(2);
  Sketch peaks;
  peaks.Add(2'040'000, summary.ok() - 1);
  peaks.Add(summary.largest_peak_kib());
  *summary.mutable_peak_kib() = peaks.Pack();
}

void Widen(PageFacts& facts, uint32_t cpus) {
  facts.report.mutable_needs()->set_cpus(cpus);
  facts.report.mutable_needs()->set_memory_bytes(uint64_t{16} << 30);
  for (pb::WorkerReport& worker : *facts.report.mutable_workers()) {
    pb::SlotAccount& account = *worker.mutable_account();
    account.set_slots(account.slots() * cpus);
    account.set_run_us(account.run_us() * cpus);
    account.set_retrying_us(account.retrying_us() * cpus);
    account.set_transferring_us(account.transferring_us() * cpus);
    account.set_tail_us(account.tail_us() * cpus);
  }
}

void AddSharing(PageFacts& facts, const std::string& text) {
  const uint64_t elapsed_us = facts.report.summary().elapsed_us();
  for (pb::WorkerReport& worker : *facts.report.mutable_workers()) {
    pb::SlotAccount& account = *worker.mutable_account();
    account.set_slots(account.slots() + 4);
    account.set_other_us(elapsed_us);
    account.add_others()->set_owner("alice" + text);
    account.mutable_others(0)->set_us(elapsed_us);
    account.set_waiting_us(3 * elapsed_us);
    account.set_unfit_us(3 * elapsed_us);
    account.set_scarce("gpu" + text);
  }
}

Plan EventfulPlan() {
  Plan plan;
  plan.tasks = 5000;
  plan.workers = 4;
  plan.slots = 6;
  plan.cost_us = [](uint64_t task) { return 300'000 * std::exp(1.5 * Bell(task, 0)); };
  plan.run_us = [cost_us = plan.cost_us](uint64_t task) {
    return task == 4900 ? 20e6 : static_cast<double>(cost_us(task)) * std::exp(0.5 * Bell(task, 3));
  };
  plan.exit_code = [](uint64_t task) { return task % 211 == 7 ? 1 : task % 1201 == 9 ? 127 : 0; };
  plan.first_worker_slowness = 1.7;
  plan.last_worker_dies_us = 38'000'000;
  return plan;
}

Plan HugePlan(uint32_t workers) {
  Plan plan = EventfulPlan();
  plan.tasks = 100'000'000;
  plan.span = 4000;
  plan.workers = workers;
  plan.slots = 2;
  plan.exit_code = [](uint64_t) { return 0; };
  plan.last_worker_dies_us = uint64_t{5'000'000'000'000} / workers;
  return plan;
}

}  // namespace fanmill::page
