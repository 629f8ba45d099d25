// Chooses the key and opens the door of a cluster, for `fanmill up`.
#ifndef FANMILL_CLI_FLEET_UP_ACCESS_H_
#define FANMILL_CLI_FLEET_UP_ACCESS_H_

#include <string>

#include "absl/status/statusor.h"
#include "fleet/record/cluster_record.h"
#include "fleet/record/cluster_settings.h"
#include "lib/client/status.h"
#include "lib/flags/command_spec.h"

namespace fanmill::cli {

struct KeyOptions {
  bool no_key = false;
  bool keep_key = false;
  bool new_key = false;
};

// Adds these options and --door. REQUIRES: `up` has the options for hosts and jobs.
void AddAccessOptions(CommandSpec& up, KeyOptions& keys, std::string& door);

// Returns an error if the cluster cannot have this door, which may be empty. Changes nothing.
absl::Status CheckDoor(const fleet::ClusterRecord& record, const std::string& door);

// Returns the file with the cluster's key, or "" if it has none.
absl::StatusOr<std::string> ChooseKey(const fleet::ClusterRecord& record, KeyOptions options,
                                      bool is_fresh, const std::string& door);

// Puts the request's door on record, with a ticket for its hosts and jobs.
absl::Status PrepareDoor(const fleet::ClusterRecord& record, const fleet::Request& request);

// Prints the door's address, and the workers that do not use it yet.
void SayDoor(const fleet::ClusterRecord& record, const fleet::Request& request,
             const client::Members& members);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_FLEET_UP_ACCESS_H_
