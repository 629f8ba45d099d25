// The reply to GET /metrics, in the text format of Prometheus. No label contains the value or the
// output of a task. docs/reference/dashboard.md lists the metrics.
#ifndef FANMILL_MONITOR_DASHBOARD_METRICS_H_
#define FANMILL_MONITOR_DASHBOARD_METRICS_H_

#include <map>
#include <string>

#include "monitor/dashboard/watch.h"

namespace fanmill::dashboard {

// States for each host of `fanmill up` whether it has a worker.
using HostsUp = std::map<std::string, bool>;

// Without a reply of the controller, the text contains only fanmill_up.
std::string MetricsText(const View& view, const HostsUp& hosts = {});

}  // namespace fanmill::dashboard

#endif  // FANMILL_MONITOR_DASHBOARD_METRICS_H_
