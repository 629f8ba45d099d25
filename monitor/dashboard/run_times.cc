#include "monitor/dashboard/run_times.h"

#include <algorithm>
#include <cmath>
#include <numbers>
#include <utility>

namespace fanmill::dashboard {
namespace {

constexpr size_t kPoolAttemptsMin = 24;
constexpr size_t kTailAttempts = 5;   // the largest factors show how far a new one may exceed them
constexpr double kExcessAssumed = 1;  // as a share of the largest factor, after one attempt
constexpr double kOverrunMax = 0.7;   // the mean rest of an overdue task, as a share of its age
constexpr int kAttemptsPerDrawMax = 10;

// Returns a number between 0 and 1, without both.
double DrawShare(Random& random) {
  return (static_cast<double>(random.Next() >> 12) + 0.5) * 0x1p-52;
}

// Exceeds `largest` by an exponentially distributed amount with the mean `excess`.
double DrawBeyond(double largest, double excess, Random& random) {
  return largest - excess * std::log(DrawShare(random));
}

size_t IndexAt(const std::vector<double>& totals, double position) {
  const auto index = std::ranges::upper_bound(totals, position) - totals.begin();
  return std::min(static_cast<size_t>(index), totals.size() - 1);
}

}  // namespace

double DrawNormal(Random& random) {
  const double radius = std::sqrt(-2 * std::log(DrawShare(random)));
  return radius * std::cos(2 * std::numbers::pi * DrawShare(random));
}

void RunTimes::Sums::Add(const Observation& attempt) {
  count += 1;
  tasks += attempt.tasks;
  run += attempt.tasks * attempt.run;
  factor += attempt.tasks * attempt.factor();
  factor_squared += attempt.tasks * attempt.factor() * attempt.factor();
  if (!attempt.repeated) cost += attempt.tasks * attempt.cost;
}

RunTimes::RunTimes(std::vector<Observation> ended, std::vector<Observation> running)
    : running_(std::move(running)) {
  std::ranges::sort(running_, std::greater{}, &Observation::factor);
  std::ranges::sort(ended, {}, &Observation::start);
  std::vector<double> starts = {-HUGE_VAL};
  for (const size_t newest : {ended.size() / 2, ended.size() / 4}) {
    if (newest >= kPoolAttemptsMin) starts.push_back(ended[ended.size() - newest].start);
  }
  std::ranges::sort(ended, {}, &Observation::factor);
  for (const double from : starts) AddPool(ended, from);

  // The assumed part fades as attempts end.
  excess_ = kExcessAssumed * ended.back().factor() / static_cast<double>(ended.size());
  const size_t tail = std::min(kTailAttempts, ended.size() - 1);
  const double base = ended[ended.size() - 1 - tail].factor();
  for (size_t i = ended.size() - tail; i < ended.size(); ++i) {
    excess_ += (ended[i].factor() - base) / static_cast<double>(tail);
  }
}

void RunTimes::AddPool(const std::vector<Observation>& ended, double from) {
  Pool& pool = pools_.emplace_back();
  pool.from = from;
  for (const Observation& attempt : ended) {
    if (attempt.start < from) continue;
    pool.attempts.push_back(attempt);
    pool.sums.Add(attempt);
    pool.tasks_through.push_back(pool.sums.tasks);
  }
  // Only repeated attempts: the next one may succeed.
  if (pool.sums.cost == 0) pool.sums.cost = pool.attempts.back().cost;
}

std::vector<double> RunTimes::BeginFuture(Random& random) {
  pool_ = random.Uniform(pools_.size());
  const Pool& pool = pools_[pool_];
  sums_ = pool.sums;
  largest_ = pool.attempts.back().factor();
  drawn_.clear();
  std::vector<double> factors;
  std::vector<double> left;
  for (Observation task : running_) {
    const double factor = factors.emplace_back(DrawAbove(task.factor(), factors, random));
    left.push_back(factor * task.cost - task.run);
    if (task.start < pool.from) continue;
    task.run = factor * task.cost;
    sums_.Add(task);
    drawn_.push_back(factor);
    largest_ = std::max(largest_, factor);
  }
  return left;
}

// `drawn`: the factors of the tasks that have run longer than `least`.
double RunTimes::DrawAbove(double least, const std::vector<double>& drawn, Random& random) const {
  const Pool& all = pools_.front();
  const auto first = std::ranges::upper_bound(all.attempts, least, {}, &Observation::factor);
  const auto shorter = static_cast<size_t>(first - all.attempts.begin());
  const double skipped = shorter == 0 ? 0 : all.tasks_through[shorter - 1];
  const double longer = all.sums.tasks - skipped;
  const double position = DrawShare(random) * (longer + static_cast<double>(drawn.size()) + 1);
  if (position < longer)
    return all.attempts[IndexAt(all.tasks_through, skipped + position)].factor();
  const auto index = static_cast<size_t>(position - longer);
  if (index < drawn.size()) return drawn[index];
  // The further a task is beyond all others, the less they show about its end.
  const double largest = all.attempts.back().factor();
  const double excess = std::max(excess_, kOverrunMax * (least - largest));
  return DrawBeyond(std::max(least, largest), excess, random);
}

double RunTimes::DrawTask(Random& random) const {
  const Pool& pool = pools_[pool_];
  double sum = 0;
  for (int attempts = 0; attempts < kAttemptsPerDrawMax; ++attempts) {
    const double position = DrawShare(random) * (sums_.tasks + 1);
    if (position >= pool.sums.tasks) {
      const auto index = static_cast<size_t>(position - pool.sums.tasks);
      if (index < drawn_.size()) return sum + drawn_[index];
      return sum + DrawBeyond(largest_, excess_, random);
    }
    const Observation& attempt = pool.attempts[IndexAt(pool.tasks_through, position)];
    sum += attempt.factor();
    if (!attempt.repeated) break;
  }
  return sum;
}

double RunTimes::spread() const {
  const double average = sums_.factor / sums_.tasks;
  return std::sqrt(std::max(0.0, sums_.factor_squared / sums_.tasks / (average * average) - 1));
}

}  // namespace fanmill::dashboard
