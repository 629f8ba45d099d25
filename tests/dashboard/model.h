// Model: a cluster with one worker and one batch whose run times the test chooses. It makes the
// sample of any moment. Each task starts in the slot that is free first.
#ifndef FANMILL_TESTS_DASHBOARD_MODEL_H_
#define FANMILL_TESTS_DASHBOARD_MODEL_H_

#include <algorithm>
#include <cmath>
#include <vector>

#include "lib/core/sketch.h"
#include "lib/details/limits.h"
#include "monitor/dashboard/watch.h"

namespace fanmill::dashboard {

inline constexpr double kModelStart = 1'800'000'000;

inline uint64_t Us(double seconds) { return static_cast<uint64_t>(std::llround(seconds * 1e6)); }

// Both create a reply that is missing.
inline pb::CommandReply& StatusOf(Sample& sample) {
  return sample.status.has_value() ? *sample.status : sample.status.emplace();
}
inline pb::ActivityReply& ActivityOf(Sample& sample) {
  return sample.activity.has_value() ? *sample.activity : sample.activity.emplace();
}

class Model {
 public:
  // `gap`: idle time before each task. `costs`: declared; empty: none. `free`: when the batch gets
  // each of the first slots; it has the others from its START.
  Model(uint32_t slots, const std::vector<double>& times, double gap = 0,
        const std::vector<double>& costs = {}, std::vector<double> free = {})
      : slots_(slots) {
    free.resize(slots);
    for (size_t task = 0; task < times.size(); ++task) {
      const auto slot = std::ranges::min_element(free);
      pb::Attempt& attempt = attempts_.emplace_back();
      attempt.set_task(task);
      attempt.set_tasks(1);
      attempt.set_worker(1);
      attempt.set_slot(static_cast<uint32_t>(slot - free.begin()) + 1);
      attempt.set_start_us(Us(*slot + gap));
      attempt.set_run_us(Us(times[task]));
      attempt.set_cost_us(costs.empty() ? 0 : Us(costs[task]));
      expected_us_ += attempt.cost_us();
      *slot += gap + times[task];
    }
    std::ranges::stable_sort(attempts_, {}, &EndUs);
  }

  double end() const { return InSeconds(EndUs(attempts_.back())); }

  // `elapsed`: since the batch's START.
  Sample At(double elapsed) const {
    Sample sample;
    sample.at = kModelStart + elapsed;
    sample.cluster = 1;
    sample.status = Status(elapsed);
    pb::ActivityReply& activity = sample.activity.emplace();
    pb::BatchActivity& batch = *activity.add_batches();
    pb::BatchDetails& details = sample.details[1];
    details.add_workers()->set_number(1);
    Sketch times;
    for (const pb::Attempt& attempt : attempts_) {
      if (EndUs(attempt) <= Us(elapsed)) {
        AddEnded(attempt, details);
        times.Add(attempt.run_us());
      } else if (attempt.start_us() <= Us(elapsed)) {
        AddRunning(attempt, Us(elapsed) - attempt.start_us(), activity);
      }
    }
    const int older = details.attempts_size() - static_cast<int>(kNewestSpansMax);
    details.mutable_attempts()->DeleteSubrange(0, std::max(0, older));
    *details.mutable_ok_us() = times.Pack();
    details.mutable_summary()->set_batch(1);
    batch.set_batch(1);
    batch.set_slots(slots_);
    activity.add_workers()->set_number(1);
    activity.mutable_workers(0)->set_busy(static_cast<uint32_t>(batch.busy()));
    return sample;
  }

  // Returns a watch that has seen each second up to that one.
  Watch WatchedUntil(int seconds) const {
    Watch watch;
    for (int second = 1; second <= seconds; ++second) watch.Add(At(second));
    return watch;
  }

 private:
  static uint64_t EndUs(const pb::Attempt& attempt) {
    return attempt.start_us() + attempt.run_us();
  }

  pb::CommandReply Status(double elapsed) const {
    pb::CommandReply status;
    pb::Member& worker = *status.add_members();
    worker.set_role(pb::WORKER);
    worker.set_number(1);
    worker.set_incarnation(11);
    worker.set_name("node1");
    worker.set_slots(slots_);
    worker.set_ready(true);
    pb::BatchProgress& progress = *status.add_batches();
    progress.set_batch(1);
    progress.set_sealed(true);
    progress.set_tasks(attempts_.size());
    progress.set_expected_us(expected_us_);
    progress.set_age_us(Us(elapsed));
    pb::BatchState& state = *status.add_states();
    state.set_batch(1);
    state.set_phase(pb::RUNNING);
    state.set_started(true);
    state.set_start_age_us(Us(elapsed));
    return status;
  }

  static void AddEnded(const pb::Attempt& attempt, pb::BatchDetails& details) {
    pb::WorkerDetails& worker = *details.mutable_workers(0);
    worker.set_ok(worker.ok() + 1);
    worker.set_ok_run_us(worker.ok_run_us() + attempt.run_us());
    details.mutable_summary()->set_ok(worker.ok());
    *details.add_attempts() = attempt;
    details.mutable_attempts()->rbegin()->set_serial(worker.ok());
    if (attempt.cost_us() == 0) return;
    details.mutable_declared()->set_ok_cost_us(details.declared().ok_cost_us() + attempt.cost_us());
  }

  static void AddRunning(const pb::Attempt& attempt, uint64_t age_us, pb::ActivityReply& activity) {
    pb::ActiveTask& task = *activity.add_tasks();
    task.set_batch(1);
    task.set_task(attempt.task());
    task.set_worker(1);
    task.set_slot(attempt.slot());
    task.set_age_us(age_us);
    task.set_expected_us(attempt.cost_us());
    pb::BatchActivity& batch = *activity.mutable_batches(0);
    batch.set_busy(batch.busy() + 1);
    batch.set_running_us(batch.running_us() + age_us);
  }

  const uint32_t slots_;
  std::vector<pb::Attempt> attempts_;  // in the order of their ends
  uint64_t expected_us_ = 0;
};

}  // namespace fanmill::dashboard

#endif  // FANMILL_TESTS_DASHBOARD_MODEL_H_
