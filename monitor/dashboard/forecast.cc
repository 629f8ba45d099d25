#include "monitor/dashboard/forecast.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <numeric>
#include <set>
#include <vector>

#include "lib/core/needs.h"
#include "monitor/dashboard/run_times.h"

namespace fanmill::dashboard {
namespace {

constexpr size_t kPlays = 400;
// The band contains more than 90 % of the plays, because no play has a surprise such as a worker
// that dies. bench/expected_end.py shows what that makes of real batches.
constexpr size_t kPlaysBeforeBand = 5;
constexpr size_t kPlaysAfterBand = 10;
constexpr double kPlayedSlotsMax = 256;
// The last tasks are played one by one, because they decide the end. All others count as a sum.
constexpr double kPlayedRoundsMin = 3;
constexpr double kPlayedTasksMin = 256;
// Added to each run time, because a no-op task reports 0. It is less than any task really takes.
constexpr double kTick = 1e-8;
// Standard deviations of what the past does not show: changes of pace, the work of other batches,
// and the time from the last task to its durable result.
constexpr double kDrift = 0.05;
constexpr double kOtherWorkError = 0.15;
constexpr double kEndDelay = 0.1;
// Exponents for tasks whose declared cost is smaller than those so far.
constexpr double kBend = 0.02;
constexpr double kBendOfSpread = 0.3;
constexpr double kBendMax = 0.3;

// The unfinished part of a batch.
struct Rest {
  double slots = 0;
  double waiting = 0;       // tasks
  double waiting_cost = 0;  // in sum
  double first_cost = 0;    // of the next task; the longest tasks run first
  std::vector<Observation> running;
  SlotUse::Estimate use;
  double other_work = 0;

  // Returns the cost of the last `tasks` tasks. The costs fall along a power curve.
  double CostOfLast(double tasks) const {
    return waiting_cost * std::pow(tasks / waiting, first_cost * waiting / waiting_cost);
  }
};

// Without declared costs, each task costs 1. A task without one counts as an average task.
double CostOfTask(const pb::BatchProgress& progress, uint64_t cost_us) {
  if (progress.expected_us() == 0) return 1;
  if (cost_us > 0) return InSeconds(cost_us);
  return InSeconds(progress.expected_us()) / static_cast<double>(progress.tasks());
}

std::vector<Observation> EndedAttempts(const ForecastInput& input) {
  std::vector<Observation> ended;
  for (const pb::Attempt& attempt : input.details.attempts()) {
    ended.push_back({InSeconds(attempt.start_us()), InSeconds(attempt.run_us()) + kTick,
                     CostOfTask(input.progress, attempt.cost_us()),
                     static_cast<double>(std::max(attempt.tasks(), 1u)),
                     attempt.fate() == pb::Attempt::REPEATED});
  }
  return ended;
}

// The ventilator may still list a task whose result the sink already has.
std::vector<Observation> RunningAttempts(const ForecastInput& input) {
  std::set<uint64_t> ended;
  for (const pb::Attempt& attempt : input.details.attempts()) {
    if (attempt.fate() != pb::Attempt::REPEATED) ended.insert(attempt.task());
  }
  std::vector<Observation> running;
  for (const pb::ActiveTask& task : input.activity.tasks()) {
    if (task.batch() != input.progress.batch() || ended.contains(task.task())) continue;
    const double age = InSeconds(task.age_us()) + kTick;
    running.push_back({input.elapsed - age, age, CostOfTask(input.progress, task.expected_us())});
  }
  return running;
}

SlotUse::Reading ReadUse(const ForecastInput& input, const std::vector<Observation>& running) {
  SlotUse::Reading reading{.elapsed = input.elapsed,
                           .others_worked = input.others_worked,
                           .others_busy = input.others_busy};
  for (const pb::WorkerDetails& worker : input.details.workers()) {
    reading.worked +=
        InSeconds(worker.ok_run_us() + worker.failed_run_us() + worker.repeated_run_us()) +
        kTick * static_cast<double>(worker.ok() + worker.failed() + worker.repeated());
  }
  for (const Observation& task : running) reading.worked += task.run;
  for (const pb::BatchActivity& batch : input.activity.batches()) {
    if (batch.batch() != input.progress.batch()) {
      ++reading.other_batches;
      continue;
    }
    reading.slots = static_cast<double>(batch.slots());
    reading.worked += InSeconds(batch.running_us());
  }
  for (const pb::ActiveTask& task : input.activity.tasks()) {  // they are in `running`, or ended
    if (task.batch() == input.progress.batch()) reading.worked -= InSeconds(task.age_us());
  }
  return reading;
}

void CountWaiting(const ForecastInput& input, Rest& rest) {
  const pb::BatchSummary& summary = input.details.summary();
  rest.waiting = std::max(0.0, static_cast<double>(input.progress.tasks()) -
                                   static_cast<double>(summary.ok() + summary.failed()) -
                                   static_cast<double>(rest.running.size()));
  rest.waiting_cost = rest.waiting;
  rest.first_cost = 1;
  if (input.progress.expected_us() == 0 || rest.waiting == 0) return;
  const pb::DeclaredCosts& declared = input.details.declared();
  double cost = InSeconds(input.progress.expected_us()) - InSeconds(declared.ok_cost_us()) -
                InSeconds(declared.failed_cost_us());
  double least = rest.running.empty() ? 0 : HUGE_VAL;
  for (const Observation& task : rest.running) {
    cost -= task.cost;
    least = std::min(least, task.cost);
  }
  rest.waiting_cost = std::max(cost, rest.waiting * kTick);
  rest.first_cost = std::max(least, rest.waiting_cost / rest.waiting);
}

// Turns a large cluster into a small one with the same work for each slot.
void Shrink(Rest& rest) {
  const double step =
      std::max(rest.slots, static_cast<double>(rest.running.size())) / kPlayedSlotsMax;
  if (step <= 1) return;
  std::vector<Observation> kept;  // the oldest task stays
  for (size_t i = 0; static_cast<double>(i) * step < static_cast<double>(rest.running.size());
       ++i) {
    kept.push_back(rest.running[static_cast<size_t>(static_cast<double>(i) * step)]);
  }
  rest.running = std::move(kept);
  rest.slots = std::max(1.0, std::round(rest.slots / step));
  const double waiting = std::ceil(rest.waiting / step);
  if (waiting > 0) rest.waiting_cost *= waiting / rest.waiting;
  rest.waiting = waiting;
  rest.other_work /= step;
}

// Spreads the work over the slots that are free first. REQUIRES: `free` is ascending.
void SpreadWork(double work, std::vector<double>& free) {
  size_t slots = 0;
  do {
    work += free[slots++];
  } while (slots < free.size() && work / static_cast<double>(slots) > free[slots]);
  std::fill_n(free.begin(), slots, work / static_cast<double>(slots));
}

struct Play {
  double end = 0;
  double work = 0;
};

// `costs`: of the tasks that are played one by one.
Play PlayRest(const Rest& rest, const std::vector<double>& costs, RunTimes& times, Random& random) {
  std::vector<double> free = times.BeginFuture(random);  // when each slot is free
  Play play{.work = std::accumulate(free.begin(), free.end(), 0.0)};
  free.resize(std::max(free.size(), static_cast<size_t>(rest.slots)));
  std::ranges::sort(free);
  play.end = free.back();
  free.resize(static_cast<size_t>(rest.slots));  // the others belong to workers that leave

  const double uncertainty = std::hypot(times.spread() / std::sqrt(times.count()), kDrift);
  double pace = std::exp(uncertainty * DrawNormal(random));
  if (rest.waiting > 0) {
    // Tasks with a smaller declared cost tend to exceed it more: each one needs a fixed time to
    // start, and the order by cost puts the underestimated ones last.
    const double smaller = std::max(1.0, times.mean_cost() * rest.waiting / rest.waiting_cost);
    const double bend = std::min(kBendMax, kBend + kBendOfSpread * times.spread());
    pace *= std::pow(smaller, bend * std::abs(DrawNormal(random)));
  }
  const double work = rest.waiting_cost * times.mean() * pace;
  play.work += work;
  const double extra = work * std::max(0.0, rest.use.extra + rest.use.error * DrawNormal(random));
  const double of_others = extra * rest.use.of_others;
  const double other_work = rest.other_work * std::exp(kOtherWorkError * DrawNormal(random));
  double sum = extra - of_others + std::min(of_others, other_work);
  if (const double summed = rest.waiting - static_cast<double>(costs.size()); summed > 0) {
    const double cost = rest.waiting_cost - rest.CostOfLast(static_cast<double>(costs.size()));
    const double luck =
        std::exp(times.spread() / std::sqrt(summed + kPlayedTasksMin) * DrawNormal(random));
    sum += cost * times.mean() * pace * luck;
  }
  SpreadWork(sum, free);
  for (const double cost : costs) {  // an ascending vector is a heap
    std::ranges::pop_heap(free, std::greater{});
    free.back() += cost * pace * times.DrawTask(random);
    std::ranges::push_heap(free, std::greater{});
  }
  play.end = std::max(play.end, std::ranges::max(free)) + kEndDelay * (1 + DrawNormal(random));
  return play;
}

// The summed tasks are whole rounds, so that tasks of equal length end in the right round.
std::vector<double> CostsOfPlayedTasks(const Rest& rest) {
  const double least = std::max(kPlayedTasksMin, kPlayedRoundsMin * rest.slots);
  const double played =
      rest.waiting <= least ? rest.waiting : least + std::fmod(rest.waiting - least, rest.slots);
  std::vector<double> costs;
  for (auto left = static_cast<size_t>(played); left > 0; --left) {
    const auto tasks = static_cast<double>(left);
    costs.push_back(rest.CostOfLast(tasks) - rest.CostOfLast(tasks - 1));
  }
  return costs;
}

bool IsForeseeable(const pb::BatchProgress& batch) {
  const bool is_stopped = batch.paused() || batch.has_halted();
  const bool awaits_others = batch.wait_kind() == pb::WAIT_TURN || batch.blocked() > 0;
  // A task that runs again with more memory has fewer places than the batch, or none.
  return batch.sealed() && batch.tasks() > 0 && !is_stopped && !awaits_others &&
         batch.memory_wanted_bytes() == 0;
}

}  // namespace

double PlacesTaken(const pb::BatchProgress& other, const pb::BatchProgress& batch) {
  const auto ratio = [](uint64_t taken, uint64_t needed) {
    return static_cast<double>(taken) / static_cast<double>(std::max<uint64_t>(needed, 1));
  };
  const pb::Needs& takes = other.needs();
  const pb::Needs& needs = batch.needs();
  for (const pb::Amount& item : needs.items()) {
    const auto same = std::ranges::find(takes.items(), item.name(), &pb::Amount::name);
    if (same != takes.items().end())
      return ratio(same->count(), item.count()) * ratio(SharesOf(item), SharesOf(*same));
  }
  if (batch.scarce() == kScarceMemory) return ratio(takes.memory_bytes(), needs.memory_bytes());
  return ratio(CpusOf(takes), CpusOf(needs));
}

std::optional<TimeLeft> Forecaster::Update(const ForecastInput& input) {
  work_left_.reset();
  Rest rest;
  rest.running = RunningAttempts(input);
  std::vector<Observation> ended = EndedAttempts(input);
  SlotUse::Reading reading = ReadUse(input, rest.running);
  worked_ = reading.worked;
  pace_ = MeasurePace(input.details, ended, rest.running, reading);
  reading.recent = pace_.seconds;
  reading.recent_busy = pace_.busy;
  const bool is_listed = std::ranges::count(input.activity.batches(), input.progress.batch(),
                                            &pb::BatchActivity::batch) > 0;
  if (!is_listed || !IsForeseeable(input.progress)) {
    Skip();
    return std::nullopt;
  }
  CountWaiting(input, rest);
  if (reading.slots == 0 && rest.waiting > 0) {
    Skip();
    return std::nullopt;
  }
  use_.Add(reading);
  if (ended.empty() && input.progress.expected_us() > 0) {
    const double cost = CostOfTask(input.progress, 0);
    for (const double factor : {0.7, 0.9, 1.0, 1.1}) ended.push_back({0, factor * cost, cost});
  }
  if (ended.empty()) return std::nullopt;

  const double slots = rest.slots = std::max(1.0, reading.slots);
  rest.use = use_.estimate();
  rest.other_work = input.others_work_left;
  Shrink(rest);
  RunTimes times(std::move(ended), rest.running);
  const std::vector<double> costs = CostsOfPlayedTasks(rest);
  Random random(input.progress.batch());  // the same numbers each time, so that the band is calm
  std::vector<Play> plays(kPlays);
  for (Play& play : plays) play = PlayRest(rest, costs, times, random);
  std::ranges::sort(plays, {}, &Play::end);
  work_left_ = plays[kPlays / 2].work * slots / rest.slots;
  const auto left = [&plays](size_t rank) { return std::max(0.0, plays[rank].end); };
  return TimeLeft{left(kPlaysBeforeBand), left(kPlays / 2), left(kPlays - 1 - kPlaysAfterBand)};
}

double Forecaster::WorkLeft(const pb::BatchProgress& progress) const {
  if (work_left_.has_value()) return *work_left_;
  if (!progress.sealed() || progress.cost_us() == 0) return HUGE_VAL;
  const uint64_t ended = std::min(progress.tasks(), progress.ok() + progress.failed());
  return static_cast<double>(progress.tasks() - ended) * InSeconds(progress.cost_us());
}

}  // namespace fanmill::dashboard
