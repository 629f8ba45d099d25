// Decides where the journals of a cluster lie: in its state directory, or on a local disk.
#ifndef FANMILL_CLI_FLEET_JOURNAL_PLACE_H_
#define FANMILL_CLI_FLEET_JOURNAL_PLACE_H_

#include <string>

#include "absl/status/status.h"
#include "cli/fleet/launch/parts.h"
#include "cli/fleet/record/cluster_record.h"
#include "cli/fleet/record/cluster_settings.h"

namespace fanmill::cli {

// Returns the directory on a local disk that takes the journals if `state` is on a network file
// system, and otherwise nothing. `cluster` is the cluster's id.
std::string LocalJournals(const std::string& state, const std::string& cluster);

// Prepares that directory if the cluster needs it, and prints where it is. Links in the cluster's
// directory lead there, so that `fanmill verify` finds the journals.
absl::Status PlaceJournals(const fleet::ClusterRecord& record, const std::string& last_machine,
                           fleet::ClusterSettings& settings, fleet::Plan& plan);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_FLEET_JOURNAL_PLACE_H_
