// RunTimes: draws plausible run times for the rest of a batch from its attempts so far.
//
// The unit of a draw is a factor: run time divided by declared cost. Without declared costs, each
// cost is 1. A draw repeats one of the n known factors, or exceeds all of them with a chance of
// 1 in n + 1 (Hill's assumption A(n)). Running tasks count too, because the tasks that end first
// are the short ones. The class does not foresee that later tasks differ from earlier ones.
#ifndef FANMILL_MONITOR_DASHBOARD_RUN_TIMES_H_
#define FANMILL_MONITOR_DASHBOARD_RUN_TIMES_H_

#include <cstddef>
#include <vector>

#include "lib/core/random.h"

namespace fanmill::dashboard {

struct Observation {
  double start = 0;  // since the batch's START
  double run = 0;    // of a running task: so far
  double cost = 1;
  double tasks = 1;       // of a span
  bool repeated = false;  // the task needs another attempt

  double factor() const { return run / cost; }
};

// Returns a number of the standard normal distribution.
double DrawNormal(Random& random);

class RunTimes {
 public:
  // REQUIRES: `ended` is not empty, and every run time and cost is above 0.
  RunTimes(std::vector<Observation> ended, std::vector<Observation> running);

  // Begins another possible future: draws the lengths of the running tasks, and chooses whether all
  // attempts or only the newer ones stand for the waiting tasks. Returns the time that each running
  // task still needs.
  std::vector<double> BeginFuture(Random& random);
  // Returns the factor of one waiting task, with all its attempts.
  double DrawTask(Random& random) const;
  // The mean of DrawTask, its relative standard deviation, and the count of attempts behind both.
  double mean() const { return sums_.run / sums_.cost; }
  double spread() const;
  double count() const { return sums_.count; }
  double mean_cost() const { return sums_.cost / sums_.tasks; }  // of these attempts

 private:
  struct Sums {
    double count = 0, tasks = 0, run = 0, factor = 0, factor_squared = 0;
    double cost = 0;  // without repeated attempts
    void Add(const Observation& attempt);
  };
  // The attempts that began at `from` or later, in the order of their factors.
  struct Pool {
    double from = 0;
    std::vector<Observation> attempts;
    std::vector<double> tasks_through;  // running total
    Sums sums;
  };

  void AddPool(const std::vector<Observation>& ended, double from);
  double DrawAbove(double least, const std::vector<double>& drawn, Random& random) const;

  std::vector<Pool> pools_;           // the first one has all attempts
  std::vector<Observation> running_;  // the highest factor first
  double excess_ = 0;  // by which a new largest factor exceeds the old one, on average

  size_t pool_ = 0;            // of this future
  std::vector<double> drawn_;  // the factors of the running tasks that belong to that pool
  double largest_ = 0;         // of the pool and of these
  Sums sums_;                  // likewise
};

}  // namespace fanmill::dashboard

#endif  // FANMILL_MONITOR_DASHBOARD_RUN_TIMES_H_
