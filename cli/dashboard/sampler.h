// Sampler: asks the controller, the ventilator and the sink once a second. A part that does not
// reply delays a sample by a few seconds at most, and the sample names it.
#ifndef FANMILL_CLI_DASHBOARD_SAMPLER_H_
#define FANMILL_CLI_DASHBOARD_SAMPLER_H_

#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "cli/base/command.h"
#include "cli/dashboard/watch.h"

namespace fanmill::cli {

class Sampler {
 public:
  explicit Sampler(ClusterOptions options) : options_(std::move(options)) {}

  // Reports a wrong address or key file. The cluster need not run.
  absl::Status Open();
  // Waits until the next sample is due. After a stop signal, the sample is incomplete.
  dashboard::Sample Next(const dashboard::Watch& watch);

 private:
  absl::Status AskStatus(dashboard::Sample& sample);
  absl::Status AskActivity(dashboard::Sample& sample);
  absl::Status AskDetails(const dashboard::Questions& questions, dashboard::Sample& sample);
  void AskReports(const dashboard::Questions& questions, dashboard::Sample& sample);

  const ClusterOptions options_;
  std::unique_ptr<client::Cluster> cluster_;  // null while the controller does not reply
  Instant due_{};
};

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_DASHBOARD_SAMPLER_H_
