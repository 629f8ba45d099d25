// BatchView: the controller's report and the sink's details of a batch, joined by worker. The
// sections of the page and the replay read it. All times are in seconds since the batch's START.
#ifndef FANMILL_MONITOR_PAGE_BATCH_VIEW_H_
#define FANMILL_MONITOR_PAGE_BATCH_VIEW_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "lib/core/sketch.h"
#include "lib/details/causes.h"
#include "lib/report/slow_workers.h"
#include "lib/report/timing_report.h"
#include "monitor/page/html.h"
#include "monitor/page/report_page.h"

namespace fanmill::page {

using Attempts = std::vector<const pb::Attempt*>;

inline double StartOf(const pb::Attempt& attempt) { return InSeconds(attempt.start_us()); }
inline double EndOf(const pb::Attempt& attempt) {
  return StartOf(attempt) + InSeconds(attempt.run_us());
}

struct WorkerView {
  WorkerTiming timing;
  std::string name;  // user data
  uint32_t slots = 0;
  uint32_t places = 0;  // tasks of the batch that fit into these slots; at least 1
  bool has_account = false;
  double joined_s = 0;
  std::optional<double> gone_s;
  const pb::WorkerDetails* details = &pb::WorkerDetails::default_instance();
  std::vector<Attempts> rows;  // for each place, by start; only with BatchView::has_every_attempt
  WorkerSpeed speed;

  Html Name() const { return UserText(name, 40); }
};

// Refers to the facts, which must outlive it.
struct BatchView {
  explicit BatchView(const PageFacts& page_facts);

  Html WorkerName(uint32_t number) const;
  // The task's input value if it is known, otherwise "task 17".
  Html TaskName(uint64_t task) const;

  const PageFacts& facts;
  const pb::BatchDetails& details;
  TimingReport timing;
  std::vector<FailureCause> causes;
  double elapsed_s = 0;             // 0 if it is unknown
  bool ran_to_end = false;          // it has ended, and no task was cancelled
  bool has_every_attempt = false;   // with its slot and its start
  bool compares_costs = false;      // most tasks have a declared cost
  bool was_delayed = false;         // --delay can explain the time in which tasks waited to start
  uint64_t slots = 0;               // the most that were there at one time
  double failed_run_s = 0;          // the part of timing.run_us in which tasks failed for good
  uint64_t cancelled_singly = 0;    // the part of timing.failed that `fanmill cancel` ended. R154
  std::vector<WorkerView> workers;  // by name
};

}  // namespace fanmill::page

#endif  // FANMILL_MONITOR_PAGE_BATCH_VIEW_H_
