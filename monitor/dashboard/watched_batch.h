// WatchedBatch: what the dashboard knows about one batch, from all samples so far.
#ifndef FANMILL_MONITOR_DASHBOARD_WATCHED_BATCH_H_
#define FANMILL_MONITOR_DASHBOARD_WATCHED_BATCH_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "lib/core/names.h"
#include "lib/details/causes.h"
#include "lib/report/batch_counts.h"
#include "monitor/dashboard/events.h"
#include "monitor/dashboard/forecast.h"
#include "monitor/dashboard/sample.h"

namespace fanmill::dashboard {

inline constexpr size_t kCurvePointsMax = 240;

struct CurvePoint {
  double at = 0;
  double done = 0;  // as WatchedBatch::done()
};

// The methods add to `events` what is new.
struct WatchedBatch {
  pb::BatchProgress progress;
  pb::BatchPhase phase = pb::FORMING;
  double started = 0;        // 0: not started, or not known
  pb::BatchDetails details;  // the newest; may be empty
  std::vector<FailureCause> causes;
  uint64_t skipped = 0;  // tasks that Order.after_each has cancelled; they are the last cause
  bool has_last_details = false;
  std::optional<TimingReport> report;  // once the batch has ended
  bool has_last_report = false;
  Forecaster forecaster;
  std::optional<TimeLeft> left;
  std::vector<CurvePoint> curve;

  void OnProgress(double at, const pb::BatchProgress& now, const pb::BatchState& state,
                  EventLog& events);
  void OnDetails(double at, const pb::BatchDetails& now, EventLog& events);
  void OnReport(const pb::BatchReport& now, EventLog& events);
  void ExtendCurve(double at);

  std::string name() const;
  bool ended() const { return IsEnd(phase); }
  bool running() const { return phase == pb::RUNNING; }
  // The counts of the sink are newer than those of the controller.
  BatchCounts counts() const;
  uint64_t failed_attempts() const;
  // The work that is done, and all work: declared seconds, or tasks if no cost is declared.
  double done() const;
  double total() const;
  // Returns a run time that nine in ten successful tasks do not exceed, if enough have ended.
  std::optional<double> UsualRunTime() const;
};

}  // namespace fanmill::dashboard

#endif  // FANMILL_MONITOR_DASHBOARD_WATCHED_BATCH_H_
