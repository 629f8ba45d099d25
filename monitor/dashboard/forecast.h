// Forecaster: when a running batch will end. It plays the rest of the batch many times, with run
// times like those so far, and returns the middle and the outer ends of these plays.
//
// It does not foresee workers that join or die, or batches that start later.
// docs/performance/reports.md has the measured accuracy.
#ifndef FANMILL_MONITOR_DASHBOARD_FORECAST_H_
#define FANMILL_MONITOR_DASHBOARD_FORECAST_H_

#include <optional>

#include "monitor/dashboard/recent_pace.h"
#include "monitor/dashboard/sample.h"
#include "monitor/dashboard/slot_use.h"

namespace fanmill::dashboard {

// Seconds from now. The band from `least` to `most` should contain the end 9 times in 10.
struct TimeLeft {
  double least = 0;
  double likely = 0;
  double most = 0;
};

struct ForecastInput {
  const pb::BatchProgress& progress;
  const pb::BatchDetails& details;  // of the extent LIVE
  const pb::ActivityReply& activity;
  double elapsed = 0;  // since the batch's START
  // These are sums over the other running batches, each times its PlacesTaken: of the running
  // tasks, of worked() and of WorkLeft().
  double others_busy = 0;
  double others_worked = 0;
  double others_work_left = 0;
};

// Returns how many tasks of `batch` could run in the room that one task of `other` takes.
double PlacesTaken(const pb::BatchProgress& other, const pb::BatchProgress& batch);

class Forecaster {
 public:
  // Call it for each sample. Returns nothing while tasks may be added, while the batch is paused or
  // halted, while no worker can run it, while other batches decide when its tasks start, and while
  // neither a declared cost nor an ended attempt shows how long tasks take.
  std::optional<TimeLeft> Update(const ForecastInput& input);
  // A sample is missing.
  void Skip() { use_.Restart(); }
  // Describes the sample of the last Update.
  const RecentPace& pace() const { return pace_; }
  // The run time of all attempts so far.
  double worked() const { return worked_; }
  // Returns the run time that the batch still needs. Without a forecast, it follows from the mean
  // run time in `progress`. It is infinite if it is not known.
  double WorkLeft(const pb::BatchProgress& progress) const;

 private:
  SlotUse use_;
  RecentPace pace_;
  double worked_ = 0;
  std::optional<double> work_left_;
};

}  // namespace fanmill::dashboard

#endif  // FANMILL_MONITOR_DASHBOARD_FORECAST_H_
