// Chooses the environment of the workers and the jobs that `fanmill up` starts. A batch that
// continues must find the same software, also if cron runs the command.
#ifndef FANMILL_CLI_FLEET_UP_ENVIRONMENT_H_
#define FANMILL_CLI_FLEET_UP_ENVIRONMENT_H_

#include <string>
#include <vector>

#include "cli/fleet/launch/part_environment.h"
#include "cli/fleet/record/cluster_settings.h"
#include "lib/client/cluster.h"

namespace fanmill::cli {

// Prints how the environment differs from the remembered one, and puts it into `settings`.
// `status` lists the batches. REQUIRES: settings.last_start still describes the earlier command.
fleet::PartEnvironment ChooseEnvironment(const std::string& state, fleet::ClusterState before,
                                         const pb::CommandReply& status,
                                         const fleet::Request& typed,
                                         fleet::ClusterSettings& settings);

// An earlier version has stored no environment. This takes it from a process that still has it.
void AdoptEnvironment(const std::vector<fleet::RecordedProcess>& running,
                      fleet::ClusterSettings& settings);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_FLEET_UP_ENVIRONMENT_H_
