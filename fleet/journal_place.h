// Prepares the journals of a cluster for its start, in its state directory or on a local disk.
#ifndef FANMILL_FLEET_JOURNAL_PLACE_H_
#define FANMILL_FLEET_JOURNAL_PLACE_H_

#include <string>

#include "absl/status/status.h"
#include "fleet/launch/parts.h"
#include "fleet/record/cluster_record.h"
#include "fleet/record/cluster_settings.h"
#include "fleet/record/journal_record.h"

namespace fanmill::cli {

// Prepares LocalJournals if the cluster needs it, and prints where it is. Links in the cluster's
// directory lead there, so that `fanmill verify` finds the journals.
absl::Status PlaceJournals(const fleet::ClusterRecord& record, const std::string& last_machine,
                           fleet::ClusterSettings& settings, fleet::Plan& plan);

// Returns an error if a start or a restart of the servers would give up stored data. With
// `accepts_loss`, it lets those start that are not running.
absl::Status CheckJournals(const fleet::ClusterRecord& record, bool accepts_loss = false);

// Prints which files of the servers are lost. Returns false if none is.
bool PrintLosses(const std::string& state);

}  // namespace fanmill::cli

#endif  // FANMILL_FLEET_JOURNAL_PLACE_H_
