// RecentPace: how fast a batch has run in its last moments, measured from one sample. The batch may
// have had other slots before that, so its earlier past does not count.
#ifndef FANMILL_MONITOR_DASHBOARD_RECENT_PACE_H_
#define FANMILL_MONITOR_DASHBOARD_RECENT_PACE_H_

#include <vector>

#include "monitor/dashboard/run_times.h"
#include "monitor/dashboard/sample.h"
#include "monitor/dashboard/slot_use.h"

namespace fanmill::dashboard {

// A figure is 0 if it is not known.
struct RecentPace {
  double seconds = 0;  // that the figures stand for
  double busy = 0;     // slots, on average
  double tasks_per_s = 0;
};

// `ended`: the attempts of `details`, in the same order.
RecentPace MeasurePace(const pb::BatchDetails& details, const std::vector<Observation>& ended,
                       const std::vector<Observation>& running, const SlotUse::Reading& reading);

}  // namespace fanmill::dashboard

#endif  // FANMILL_MONITOR_DASHBOARD_RECENT_PACE_H_
