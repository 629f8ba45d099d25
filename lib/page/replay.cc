#include "lib/page/replay.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <map>
#include <queue>

namespace fanmill::page {
namespace {

constexpr double kForever = std::numeric_limits<double>::infinity();
constexpr double kMissMax = 0.05;

// The slots of one worker.
struct Offer {
  double from_s;
  double until_s;
  uint64_t slots;
};

std::vector<Offer> Offers(const BatchView& batch, Change change) {
  std::vector<Offer> offers;
  for (const WorkerView& worker : batch.workers) {
    double from_s = batch.has_every_attempt ? kForever : worker.joined_s;
    for (const Attempts& row : worker.rows) {
      if (!row.empty()) from_s = std::min(from_s, StartOf(*row.front()));
    }
    if (from_s == kForever || (worker.rows.empty() && worker.timing.tasks == 0)) continue;
    const double until_s =
        change == Change::kWorkersStay ? kForever : worker.gone_s.value_or(kForever);
    offers.push_back(
        {from_s, until_s, worker.slots * (change == Change::kTwiceTheSlots ? 2u : 1u)});
  }
  return offers;
}

struct Job {
  double start_s;  // as measured
  double run_s;
  uint64_t task;
};

std::vector<Job> Jobs(const BatchView& batch, Change change) {
  std::vector<Job> jobs;
  for (const WorkerView& worker : batch.workers) {
    for (const Attempts& row : worker.rows) {
      for (const pb::Attempt* attempt : row) {
        if (change == Change::kNoFailures && attempt->fate() != pb::Attempt::SUCCEEDED) continue;
        const bool is_faster = change == Change::kEvenWorkers && attempt->status() != pb::TIMED_OUT;
        const double run_s = InSeconds(attempt->run_us()) / (is_faster ? worker.slowness : 1);
        jobs.push_back({StartOf(*attempt), run_s, attempt->task()});
      }
    }
  }
  std::ranges::stable_sort(jobs, {}, &Job::start_s);
  if (change == Change::kLongestFirst) std::ranges::stable_sort(jobs, std::greater(), &Job::run_s);
  return jobs;
}

// The mean time between two attempts in one slot.
double MeanGap(const BatchView& batch) {
  double sum_s = 0;
  double gaps = 0;
  for (const WorkerView& worker : batch.workers) {
    for (const Attempts& row : worker.rows) {
      for (size_t i = 1; i < row.size(); ++i, ++gaps)
        sum_s += StartOf(*row[i]) - EndOf(*row[i - 1]);
    }
  }
  return gaps == 0 ? 0 : std::max(0.0, sum_s / gaps);
}

std::optional<double> ReplayAttempts(const BatchView& batch, Change change) {
  const std::vector<Job> jobs = Jobs(batch, change);
  using Slot = std::pair<double, double>;  // free from, and until
  std::priority_queue<Slot, std::vector<Slot>, std::greater<>> slots;
  for (const Offer& offer : Offers(batch, change)) {
    const uint64_t useful = std::min<uint64_t>(offer.slots, jobs.size());
    for (uint64_t i = 0; i < useful; ++i) slots.emplace(offer.from_s, offer.until_s);
  }
  const double gap_s = MeanGap(batch);
  std::map<uint64_t, double> task_s;  // the attempts of one task cannot overlap
  double end_s = 0;
  for (const Job& job : jobs) {
    // If the worker goes away during the attempt, another slot repeats it.
    while (!slots.empty() && slots.top().first + job.run_s > slots.top().second) slots.pop();
    if (slots.empty()) return std::nullopt;
    const auto [from_s, until_s] = slots.top();
    slots.pop();
    slots.emplace(from_s + job.run_s + gap_s, until_s);
    end_s = std::max({end_s, from_s + job.run_s, task_s[job.task] += job.run_s});
  }
  // Storing the last result takes the same time with every change.
  double measured_s = 0;
  for (const pb::Attempt& attempt : batch.details.attempts()) {
    measured_s = std::max(measured_s, EndOf(attempt));
  }
  return end_s + std::max(0.0, batch.elapsed_s - measured_s);
}

double LostSeconds(const LostTime& lost, Cause cause) {
  return InSeconds(lost[static_cast<size_t>(cause)]);
}

// The slot time that the attempts need, with the gaps between them.
double Work(const BatchView& batch, Change change) {
  double work_s = change == Change::kNoFailures ? -batch.failed_run_s : 0;
  for (const WorkerView& worker : batch.workers) {
    const LostTime& lost = worker.timing.lost_us;
    double run_s = InSeconds(worker.timing.run_us);
    if (change != Change::kNoFailures) run_s += LostSeconds(lost, Cause::kRetrying);
    work_s += run_s / (change == Change::kEvenWorkers ? worker.slowness : 1);
    for (const Cause gap : {Cause::kTransferring, Cause::kHandling, Cause::kWaiting}) {
      work_s += LostSeconds(lost, gap);
    }
  }
  return std::max(0.0, work_s);
}

std::optional<double> ReplayTotals(const BatchView& batch, Change change) {
  std::map<double, double> slots_added;  // by time
  for (const Offer& offer : Offers(batch, change)) {
    slots_added[offer.from_s] += static_cast<double>(offer.slots);
    slots_added[offer.until_s] -= static_cast<double>(offer.slots);
  }
  double work_s = Work(batch, change);
  double now_s = 0;
  double slots = 0;
  for (const auto& [at_s, added] : slots_added) {
    if (slots > 0 && now_s + work_s / slots <= at_s) break;
    if (slots > 0) work_s -= slots * (at_s - now_s);
    now_s = at_s;
    slots += added;
  }
  if (slots <= 0) return std::nullopt;
  double tail_s = 0;  // the mean wait of a slot for the end
  double last_slots = 0;
  for (const WorkerView& worker : batch.workers) {
    tail_s += LostSeconds(worker.timing.lost_us, Cause::kTail);
    if (!worker.gone_s.has_value()) last_slots += worker.slots;
  }
  tail_s = change == Change::kLongestFirst ? 0 : tail_s / std::max(1.0, last_slots);
  return std::max(now_s + work_s / slots + tail_s, InSeconds(batch.timing.longest_us));
}

bool Applies(const BatchView& batch, Change change) {
  return std::ranges::any_of(batch.workers, [change](const WorkerView& worker) {
    if (change == Change::kNoFailures) {
      return worker.details->failed() + worker.details->repeated() > 0;
    }
    if (change == Change::kEvenWorkers) return worker.slowness > 1;
    return change != Change::kWorkersStay || worker.gone_s.has_value();
  });
}

}  // namespace

std::optional<double> Replay(const BatchView& batch, Change change) {
  return batch.has_every_attempt ? ReplayAttempts(batch, change) : ReplayTotals(batch, change);
}

std::vector<Estimate> Estimates(const BatchView& batch) {
  const double as_it_was_s = Replay(batch, Change::kNone).value_or(0);
  if (std::abs(as_it_was_s - batch.elapsed_s) >= kMissMax * batch.elapsed_s) return {};
  std::vector<Estimate> estimates;
  for (const Change change : {Change::kTwiceTheSlots, Change::kLongestFirst, Change::kNoFailures,
                              Change::kEvenWorkers, Change::kWorkersStay}) {
    if (!Applies(batch, change)) continue;
    if (const std::optional<double> seconds = Replay(batch, change)) {
      estimates.push_back({change, *seconds * batch.elapsed_s / as_it_was_s});
    }
  }
  std::ranges::stable_sort(estimates, {}, &Estimate::seconds);
  return estimates;
}

}  // namespace fanmill::page
