// Decides whether a silent server may return, for commands that submit work or that a workflow
// engine calls. Such an engine abandons all its work if one call fails.
#ifndef FANMILL_FLEET_OUTLAST_OUTAGE_H_
#define FANMILL_FLEET_OUTLAST_OUTAGE_H_

#include <memory>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "lib/client/cluster.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {

// Repeats a request that returns kUnavailable while its server is stalled or has a supervisor, and
// for a minute longer. `has_existed`: that minute also applies without such a sign. A refused
// key or the end of the user's cluster ends the wait.
absl::Status OutlastOutage(client::Cluster& cluster, absl::FunctionRef<absl::Status()> request,
                           bool has_existed = false);

// Applies that rule to each later request of the connection.
void OutlastOutages(client::Cluster& cluster);
// Returns a connection with that rule.
absl::StatusOr<std::unique_ptr<client::Cluster>> ConnectPatiently(const ClusterOptions& options);

}  // namespace fanmill::cli

#endif  // FANMILL_FLEET_OUTLAST_OUTAGE_H_
