// Where the controller of `fanmill up` listens.
#ifndef FANMILL_CLI_FLEET_UP_ADDRESS_H_
#define FANMILL_CLI_FLEET_UP_ADDRESS_H_

#include <string>

#include "absl/status/statusor.h"
#include "fleet/hosts/remote.h"
#include "fleet/record/cluster_record.h"
#include "fleet/record/cluster_settings.h"

namespace fanmill::cli {

// Returns the address. A cluster keeps it until `fanmill down`, unless it has stopped and this
// machine can no longer listen there. `typed` is the part of `request` from the command line.
// If the network may still be starting, the function waits up to `patience` for the last address.
absl::StatusOr<std::string> ChooseListen(const fleet::ClusterRecord& record,
                                         const fleet::Request& request, const fleet::Request& typed,
                                         const fleet::SshOptions& ssh, Duration patience);

// Returns the address for a dry run, which asks no host.
std::string PlannedListen(const std::string& state, const fleet::Request& request,
                          const fleet::Request& typed);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_FLEET_UP_ADDRESS_H_
