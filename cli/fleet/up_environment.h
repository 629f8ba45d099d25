// Chooses the environment of the workers and the jobs that `fanmill up` starts. A continued batch
// without its submitter's PATH must find the same programs, also if cron runs the command.
#ifndef FANMILL_CLI_FLEET_UP_ENVIRONMENT_H_
#define FANMILL_CLI_FLEET_UP_ENVIRONMENT_H_

#include "fleet/launch/part_environment.h"
#include "fleet/record/cluster_settings.h"
#include "lib/client/cluster.h"

namespace fanmill::cli {

// Puts the search paths and the directory into `settings`. `status` lists the batches.
// REQUIRES: settings.last_start still describes the earlier command.
fleet::PartEnvironment ChooseEnvironment(fleet::ClusterState before, const pb::CommandReply& status,
                                         const fleet::Request& typed,
                                         fleet::ClusterSettings& settings);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_FLEET_UP_ENVIRONMENT_H_
