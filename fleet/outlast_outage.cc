#include "fleet/outlast_outage.h"

#include <optional>
#include <string>
#include <utility>

#include "fleet/record/cluster_settings.h"
#include "fleet/supervisor/supervisor_record.h"
#include "lib/client/connection.h"
#include "lib/client/outage.h"
#include "lib/net/own_cluster.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

constexpr Duration kReturnPatience = Seconds(60);
constexpr Duration kOutagePause = Millis(200);

bool HasClusterEnded(const std::string& state) {
  return fleet::HasShutDown(state) || fleet::StateOfCluster(state) == fleet::ClusterState::kNone;
}

bool HasLiveSupervisor(const std::string& state) {
  const std::optional<fleet::RecordedProcess> supervisor = fleet::RecordedSupervisor(state);
  return supervisor.has_value() && supervisor->Runs();
}

// Decides after each unanswered request whether to repeat it.
class OutageRule {
 public:
  OutageRule(client::Connection& connection, bool has_existed)
      : connection_(connection), deadline_(Now() + (has_existed ? kReturnPatience : Duration{0})) {}

  bool KeepsWaiting() {
    using Port = client::Connection::Port;
    const std::string state = OwnState();
    is_own_ = is_own_ || fleet::IsRecordedController(state, connection_.options().controller);
    const Port port = connection_.ExaminePort();
    if (port == Port::kRefusesKey || (is_own_ && HasClusterEnded(state))) return false;
    if (port == Port::kStalled || (is_own_ && HasLiveSupervisor(state)))
      deadline_ = Now() + kReturnPatience;
    // The server may have returned just after the request gave up.
    if (Now() >= deadline_) return port == Port::kAdmits && std::exchange(has_last_try_, false);
    if (!std::exchange(has_printed_, true)) Say(client::OutageText("the cluster", true));
    WaitFor(kOutagePause);
    return true;
  }

 private:
  client::Connection& connection_;
  Instant deadline_;
  bool is_own_ = false;
  bool has_last_try_ = true;
  bool has_printed_ = false;
};

}  // namespace

absl::Status OutlastOutage(client::Cluster& cluster, absl::FunctionRef<absl::Status()> request,
                           bool has_existed) {
  absl::Status status = request();
  OutageRule rule(cluster.connection(), has_existed);
  while (absl::IsUnavailable(status) && rule.KeepsWaiting()) status = request();
  return status;
}

void OutlastOutages(client::Cluster& cluster) {
  cluster.connection().OnSilence(
      [rule = OutageRule(cluster.connection(), false)]() mutable { return rule.KeepsWaiting(); });
}

absl::StatusOr<std::unique_ptr<client::Cluster>> ConnectPatiently(const ClusterOptions& options) {
  absl::StatusOr<std::unique_ptr<client::Cluster>> cluster = Connect(options);
  if (cluster.ok()) OutlastOutages(**cluster);
  return cluster;
}

}  // namespace fanmill::cli
