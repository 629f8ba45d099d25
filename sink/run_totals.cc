#include "sink/run_totals.h"

#include <algorithm>

namespace fanmill {

void RunTotals::Add(uint32_t worker, uint64_t run_us, uint64_t tasks) {
  run_us_ += run_us * tasks;
  longest_us_ = std::max(longest_us_, run_us);
  sketch_.Add(run_us, tasks);
  Share& share = workers_[worker];
  share.tasks += tasks;
  share.run_us += run_us * tasks;
}

void RunTotals::AddUsage(const TaskUsage& usage, uint64_t task, uint64_t run_us, uint64_t tasks) {
  if (usage.cpu_us != 0) {
    cpu_us_ += usage.cpu_us * tasks;
    cpu_run_us_ += run_us * tasks;
  }
  if (usage.peak_kib != 0) peaks_kib_.Add(usage.peak_kib, tasks);
  if (usage.peak_kib > largest_peak_kib_) {
    largest_peak_kib_ = usage.peak_kib;
    largest_peak_task_ = task;
  }
}

void RunTotals::Pack(pb::BatchSummary& summary) const {
  summary.set_run_us(run_us_);
  summary.set_longest_us(longest_us_);
  *summary.mutable_task_us() = sketch_.Pack();
  for (const auto& [number, share] : workers_) {
    pb::WorkerTasks& worker = *summary.add_workers();
    worker.set_number(number);
    worker.set_tasks(share.tasks);
    worker.set_run_us(share.run_us);
    worker.set_failed_us(share.failed_us);
  }
  summary.set_cpu_us(cpu_us_);
  summary.set_cpu_run_us(cpu_run_us_);
  if (peaks_kib_.count() > 0) *summary.mutable_peak_kib() = peaks_kib_.Pack();
  summary.set_largest_peak_kib(largest_peak_kib_);
  summary.set_largest_peak_task(largest_peak_task_);
}

RunTotals RunTotals::Unpack(const pb::BatchSummary& summary) {
  RunTotals totals;
  totals.run_us_ = summary.run_us();
  totals.longest_us_ = summary.longest_us();
  totals.sketch_ = Sketch::Unpack(summary.task_us());
  for (const pb::WorkerTasks& worker : summary.workers()) {
    totals.workers_[worker.number()] = {worker.tasks(), worker.run_us(), worker.failed_us()};
  }
  totals.cpu_us_ = summary.cpu_us();
  totals.cpu_run_us_ = summary.cpu_run_us();
  totals.peaks_kib_ = Sketch::Unpack(summary.peak_kib());
  totals.largest_peak_kib_ = summary.largest_peak_kib();
  totals.largest_peak_task_ = summary.largest_peak_task();
  return totals;
}

}  // namespace fanmill
