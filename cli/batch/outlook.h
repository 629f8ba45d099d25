// Forecasts: the slots, the rate and the time left of running batches, for `status`, `list` and the
// progress line. It asks the ventilator and the sink, and uses the forecast of the dashboard.
#ifndef FANMILL_CLI_BATCH_OUTLOOK_H_
#define FANMILL_CLI_BATCH_OUTLOOK_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lib/client/cluster.h"
#include "lib/report/findings.h"
#include "monitor/dashboard/forecast.h"
#include "monitor/dashboard/shares.h"
#include "monitor/dashboard/watch.h"

namespace fanmill::cli {

// The commands have to work while the ventilator or the sink is down.
inline constexpr Duration kOutlookPatience = Seconds(1);

struct Outlook {
  std::optional<uint64_t> running;  // tasks
  std::optional<dashboard::TimeLeft> left;
  double tasks_per_s = 0;                  // 0: not known
  std::optional<BatchCounts> counts = {};  // These are newer than the controller's.

  // Returns the slots that the running tasks take.
  std::optional<uint64_t> SlotsOf(const pb::BatchProgress& batch) const;
};

struct Outlooks {
  std::map<uint32_t, Outlook> running;
  std::set<pb::Role> silent;  // the servers that did not reply
  dashboard::Owners owners;
  std::map<uint32_t, std::vector<Finding>> findings;  // of the batches that were examined

  Outlook Of(uint32_t batch) const {
    return running.contains(batch) ? running.at(batch) : Outlook();
  }
};

class Forecasts {
 public:
  // Takes one sample, and shortens the patience of the cluster. `status` describes at least the
  // `wanted` batches. At most kRunningBatchesMax of them get a forecast, first the busiest. It asks
  // no server unless one of them is running. Each further sample improves the forecasts.
  Outlooks Update(client::Cluster& cluster, const pb::CommandReply& status,
                  const std::set<uint32_t>& wanted);

 private:
  dashboard::Watch watch_;
};

// Returns "~40 s", "~6 min", "~4.5 h" or "~12 d".
std::string LeftText(const dashboard::TimeLeft& left);
// Returns "~6 min left (5 to 8 min), 5.1 tasks/s", or the part of it that is known.
std::string OutlookText(const Outlook& outlook);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_OUTLOOK_H_
