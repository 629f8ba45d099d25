// Sampler: asks the controller, the ventilator and the sink once a second. A part that does not
// reply delays a sample by a few seconds at most, and the sample names it.
#ifndef FANMILL_MONITOR_DASHBOARD_SAMPLER_H_
#define FANMILL_MONITOR_DASHBOARD_SAMPLER_H_

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "lib/terminal/command.h"
#include "monitor/dashboard/watch.h"

namespace fanmill::cli {

// The two functions fill a part of a sample that has a status, or add to its errors. They do not
// ask a server with which the controller has no contact. Call them in this order: a task that the
// ventilator no longer lists is then in the details.
// `batch`: the reply lists this one, however many batches run; 0: none in particular.
void AskActivity(client::Cluster& cluster, dashboard::Sample& sample, uint32_t batch = 0);
void AskDetails(client::Cluster& cluster, const std::vector<uint32_t>& batches,
                dashboard::Sample& sample);

double UnixSeconds();

class Sampler {
 public:
  explicit Sampler(ClusterOptions options) : options_(std::move(options)) {}

  // Reports a wrong address or key file. The cluster need not run.
  absl::Status Open();
  // Waits until the next sample is due. After a stop signal, the sample is incomplete.
  dashboard::Sample Next(const dashboard::Watch& watch);

 private:
  absl::Status AskStatus(dashboard::Sample& sample);
  void AskReports(const dashboard::Questions& questions, dashboard::Sample& sample);

  const ClusterOptions options_;
  std::unique_ptr<client::Cluster> cluster_;  // null while the controller does not reply
  Instant due_{};
};

}  // namespace fanmill::cli

#endif  // FANMILL_MONITOR_DASHBOARD_SAMPLER_H_
