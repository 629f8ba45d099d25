#include "cli/fleet/outlast_outage.h"

#include <optional>
#include <string>

#include "cli/base/command.h"
#include "cli/fleet/record/cluster_settings.h"
#include "cli/fleet/supervisor/supervisor_record.h"
#include "lib/client/connection.h"
#include "lib/client/outage.h"
#include "lib/net/own_cluster.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"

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

}  // namespace

absl::Status OutlastOutage(client::Cluster& cluster, absl::FunctionRef<absl::Status()> request,
                           bool has_existed) {
  using Port = client::Connection::Port;
  absl::Status status = request();
  if (!absl::IsUnavailable(status)) return status;
  const std::string state = OwnState();
  const bool is_own = fleet::IsRecordedController(state, cluster.connection().options().controller);
  Instant deadline = Now() + (has_existed ? kReturnPatience : Duration{0});
  for (bool is_first = true; absl::IsUnavailable(status); is_first = false) {
    const Port port = cluster.connection().ExaminePort();
    if (port == Port::kRefusesKey || (is_own && HasClusterEnded(state))) break;
    if (port == Port::kStalled || (is_own && HasLiveSupervisor(state))) {
      deadline = Now() + kReturnPatience;
    }
    // The controller may have returned just after the request gave up.
    if (Now() >= deadline) return port == Port::kAdmits ? request() : status;
    if (is_first) Say(client::OutageText("the cluster", true));
    WaitFor(kOutagePause);
    status = request();
  }
  return status;
}

}  // namespace fanmill::cli
