// Runs an Allocation against a clock, a queue and a status of the test's own.
#ifndef FANMILL_TESTS_FLEET_ALLOCATION_RIG_H_
#define FANMILL_TESTS_FLEET_ALLOCATION_RIG_H_

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "fleet/jobs/allocation.h"
#include "lib/core/resources.h"

namespace fanmill::fleet {

class AllocationTest : public ::testing::Test {
 protected:
  explicit AllocationTest(uint32_t workers_max = 100, const SchedulerKind& kind = {})
      : allocation_({workers_max,
                     240 * kMinute,
                     "10.0.0.1:21000",
                     [this](const std::string& job) { return logs_[job]; },
                     {"lab"},
                     kind}) {}

  // The caller's part: a look every 5 s, with the queue where it is needed.
  Allocation::Step Look() {
    now_ += Seconds(5);
    const bool asks = allocation_.NeedsQueue(now_);
    Allocation::Step step = allocation_.Next(now_, asks ? &queue_ : nullptr, status_);
    queue_reads_ += asks ? 1 : 0;
    std::erase_if(queue_, [&step](const Job& job) {
      return std::ranges::count(step.cancel, job.id) + std::ranges::count(step.abandon, job.id) > 0;
    });
    std::vector<std::string> jobs;
    if (step.submit > 0) ++arrays_;
    for (uint32_t task = 1; task <= step.submit; ++task) {
      jobs.push_back(absl::StrCat(arrays_, "_", task));
      queue_.push_back({jobs.back(), JobPhase::kWaiting, "", "Priority", step.shape});
    }
    allocation_.OnSubmitted(now_, jobs);
    return step;
  }
  // Looks until the queue was read.
  Allocation::Step LookAtQueue() {
    Allocation::Step all;
    for (int i = 0; i < 7; ++i) {
      const Allocation::Step step = Look();
      all.submit += step.submit;
      all.failed.insert(all.failed.end(), step.failed.begin(), step.failed.end());
      all.abandon.insert(all.abandon.end(), step.abandon.begin(), step.abandon.end());
      all.cancel.insert(all.cancel.end(), step.cancel.begin(), step.cancel.end());
    }
    return all;
  }
  // All jobs start, and their workers join.
  void StartJobs() {
    for (Job& job : queue_) {
      if (std::exchange(job.phase, JobPhase::kRunning) != JobPhase::kWaiting) continue;
      job.node = "n1";
      pb::Member& worker = AddWorker(SchedulerKind().WorkerOf(job.id));
      if (job.shape.IsPlain()) continue;
      worker.set_slots(job.shape.cpus);
      Resources resources{job.shape.memory_bytes, {}, {}};
      resources.items[kGpu].resize(job.shape.gpus);
      *worker.mutable_offer() = resources.ToOffer();
    }
  }
  pb::Member& AddWorker(const std::string& name) {
    pb::Member& worker = *status_.add_members();
    worker.set_role(pb::WORKER);
    worker.set_name(name);
    worker.set_slots(4);
    worker.set_ready(true);
    return worker;
  }
  pb::BatchProgress& AddBatch(uint64_t tasks, Duration cost) {
    pb::BatchProgress& batch = *status_.add_batches();
    batch.set_batch(status_.batches_size());
    pb::BatchState& state = *status_.add_states();
    state.set_batch(batch.batch());
    state.set_phase(pb::RUNNING);
    batch.set_tasks(tasks);
    batch.set_cost_us(cost.count());
    batch.set_age_us((10 * kMinute).count());
    return batch;
  }

  std::string Summary() const { return absl::StrJoin(allocation_.Report(now_).summary, "\n"); }
  std::vector<std::string> JobLines() const {
    std::vector<std::string> lines;
    for (const ReportedJob& job : allocation_.Report(now_).jobs) lines.push_back(job.Line());
    return lines;
  }
  std::vector<std::string> Causes() const {
    std::vector<std::string> causes;
    for (const Problem& each : allocation_.Report(now_).problems) causes.push_back(each.cause);
    return causes;
  }

  std::map<std::string, JobLog> logs_;  // by job
  Allocation allocation_;
  uint32_t queue_reads_ = 0;
  pb::CommandReply status_;
  std::vector<Job> queue_;
  Instant now_ = Instant(Seconds(1000));
  uint32_t arrays_ = 0;
};

}  // namespace fanmill::fleet

#endif  // FANMILL_TESTS_FLEET_ALLOCATION_RIG_H_
