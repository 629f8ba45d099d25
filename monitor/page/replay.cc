#include "monitor/page/replay.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <map>
#include <queue>
#include <set>
#include <utility>

namespace fanmill::page {
namespace {

constexpr double kForever = std::numeric_limits<double>::infinity();
constexpr double kMissMax = 0.05;
constexpr double kStarvedFrom = 0.15;  // of the slot time

// The slots of one worker. The replay counts all slots of a wide task as one.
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
        {from_s, until_s, uint64_t{worker.places} * (change == Change::kTwiceTheSlots ? 2u : 1u)});
  }
  return offers;
}

struct Job {
  const pb::Attempt* attempt;
  double run_s;
  std::optional<double> idle_s;  // of its slot, since the attempt before it
  bool is_retry = false;
  double delay_s = 0;  // of a retry: from the end of the task's previous attempt
  std::optional<size_t> retry = std::nullopt;  // the index of the task's next attempt
};

// Returns the jobs by their measured start, with the measured wait as the delay of each retry.
std::vector<Job> Jobs(const BatchView& batch, Change change) {
  std::vector<Job> jobs;
  for (const WorkerView& worker : batch.workers) {
    for (const Attempts& row : worker.rows) {
      for (size_t i = 0; i < row.size(); ++i) {
        const pb::Attempt& attempt = *row[i];
        const bool is_faster = change == Change::kEvenWorkers && attempt.status() != pb::TIMED_OUT;
        const double run_s = InSeconds(attempt.run_us()) / (is_faster ? worker.speed.slowness : 1);
        jobs.push_back({&attempt, run_s, std::nullopt});
        if (i > 0) jobs.back().idle_s = StartOf(attempt) - EndOf(*row[i - 1]);
      }
    }
  }
  std::ranges::stable_sort(jobs, {}, [](const Job& job) { return job.attempt->start_us(); });
  std::map<uint64_t, size_t> latest;  // by task
  for (size_t i = 0; i < jobs.size(); ++i) {
    const auto [entry, is_first] = latest.emplace(jobs[i].attempt->task(), i);
    if (is_first) continue;
    Job& previous = jobs[std::exchange(entry->second, i)];
    previous.retry = i;
    jobs[i].is_retry = true;
    jobs[i].delay_s = std::max(0.0, StartOf(*jobs[i].attempt) - EndOf(*previous.attempt));
  }
  return jobs;
}

// The mean time between two attempts in one slot. The time before a retry may be its delay.
double MeanGap(const std::vector<Job>& jobs) {
  double sum_s = 0;
  double gaps = 0;
  for (const Job& job : jobs) {
    if (job.is_retry || !job.idle_s.has_value()) continue;
    sum_s += *job.idle_s;
    ++gaps;
  }
  return gaps == 0 ? 0 : std::max(0.0, sum_s / gaps);
}

// A retry that found no idle slot also waited in the queue. It gets the shortest delay of all.
void RemoveQueueTime(std::vector<Job>& jobs, double gap_s) {
  double least_s = kForever;
  for (const Job& job : jobs) {
    if (job.is_retry) least_s = std::min(least_s, job.delay_s);
  }
  for (Job& job : jobs) {
    if (job.is_retry && job.idle_s.value_or(kForever) <= 2 * gap_s) job.delay_s = least_s;
  }
}

// Hands out the jobs in their order. A retry joins that order when its delay is over.
class JobQueue {
 public:
  JobQueue(const std::vector<Job>& jobs, Change change) : jobs_(jobs), change_(change) {
    for (size_t i = 0; i < jobs.size(); ++i) {
      const bool succeeded = jobs[i].attempt->fate() == pb::Attempt::SUCCEEDED;
      if (change == Change::kNoFailures ? succeeded : !jobs[i].is_retry) delayed_.emplace(0, i);
    }
  }

  bool empty() const { return ready_.empty() && delayed_.empty(); }

  // Returns the job for a slot that is free at `free_s`, and its start. REQUIRES: !empty().
  std::pair<const Job*, double> Take(double free_s) {
    now_s_ = std::max({now_s_, free_s, ready_.empty() ? delayed_.begin()->first : 0});
    while (!delayed_.empty() && delayed_.begin()->first <= now_s_) {
      const size_t index = delayed_.extract(delayed_.begin()).value().second;
      ready_.emplace(change_ == Change::kLongestFirst ? -jobs_[index].run_s : 0, index);
    }
    return {&jobs_[ready_.extract(ready_.begin()).value().second], now_s_};
  }

  void OnEnd(const Job& job, double end_s) {
    if (!job.retry.has_value() || change_ == Change::kNoFailures) return;
    delayed_.emplace(end_s + jobs_[*job.retry].delay_s, *job.retry);
  }

 private:
  const std::vector<Job>& jobs_;
  Change change_;
  double now_s_ = 0;
  std::set<std::pair<double, size_t>> delayed_;  // the earliest start, and the index
  std::set<std::pair<double, size_t>> ready_;    // the rank, and the index
};

std::optional<double> ReplayAttempts(const BatchView& batch, Change change) {
  std::vector<Job> jobs = Jobs(batch, change);
  const double gap_s = MeanGap(jobs);
  RemoveQueueTime(jobs, gap_s);
  using Slot = std::pair<double, double>;  // free from, and until
  std::priority_queue<Slot, std::vector<Slot>, std::greater<>> slots;
  for (const Offer& offer : Offers(batch, change)) {
    const uint64_t useful = std::min<uint64_t>(offer.slots, jobs.size());
    for (uint64_t i = 0; i < useful; ++i) slots.emplace(offer.from_s, offer.until_s);
  }
  double end_s = 0;
  for (JobQueue queue(jobs, change); !queue.empty();) {
    if (slots.empty()) return std::nullopt;
    const auto [job, start_s] = queue.Take(slots.top().first);
    // If the worker goes away during the attempt, another slot repeats it.
    while (std::max(start_s, slots.top().first) + job->run_s > slots.top().second) {
      slots.pop();
      if (slots.empty()) return std::nullopt;
    }
    const auto [free_s, until_s] = slots.top();
    const double job_end_s = std::max(start_s, free_s) + job->run_s;
    slots.pop();
    slots.emplace(job_end_s + gap_s, until_s);
    queue.OnEnd(*job, job_end_s);
    end_s = std::max(end_s, job_end_s);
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
    work_s += run_s / (change == Change::kEvenWorkers ? worker.speed.slowness : 1);
    for (const Cause gap : {Cause::kTransferring, Cause::kHandling, Cause::kWaiting, Cause::kFiles,
                            Cause::kSoftware}) {
      work_s += LostSeconds(lost, gap);
    }
  }
  return std::max(0.0, work_s) / batch.timing.cpus;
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
  uint64_t longest_us = batch.timing.longest_us;
  if (change == Change::kNoFailures) {
    const pb::BatchDetails& details = batch.details;
    if (!details.last().empty() && details.last(0).fate() != pb::Attempt::SUCCEEDED) tail_s = 0;
    longest_us = details.longest().empty() ? 0 : details.longest(0).run_us();  // it succeeded
  }
  return std::max(now_s + work_s / slots + tail_s, InSeconds(longest_us));
}

bool Applies(const BatchView& batch, Change change) {
  return std::ranges::any_of(batch.workers, [change](const WorkerView& worker) {
    if (change == Change::kNoFailures) {
      return worker.details->failed() + worker.details->repeated() > 0;
    }
    if (change == Change::kEvenWorkers) return worker.speed.slowness > 1;
    return change != Change::kWorkersStay || worker.gone_s.has_value();
  });
}

}  // namespace

bool CanAdvise(const BatchView& batch) {
  return batch.ran_to_end && batch.timing.tasks > 1 && !batch.timing.is_gang && batch.elapsed_s > 0;
}

bool WasStarved(const BatchView& batch) {
  const auto lost_us = [&](Cause cause) {
    return batch.timing.lost_us[static_cast<size_t>(cause)];
  };
  uint64_t most_us = lost_us(Cause::kTransferring) + lost_us(Cause::kHandling);
  for (const Cause cause :
       {Cause::kWaiting, Cause::kBackingOff, Cause::kPaused, Cause::kOtherBatch, Cause::kLimited,
        Cause::kUnfit, Cause::kReserved, Cause::kBlocked, Cause::kFiles, Cause::kSoftware}) {
    most_us = std::max(most_us, lost_us(cause));
  }
  return InSeconds(most_us) > kStarvedFrom * InSeconds(batch.timing.capacity_us);
}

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
