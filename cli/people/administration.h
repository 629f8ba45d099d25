// Finds the files with which the administrator's commands work.
#ifndef FANMILL_CLI_PEOPLE_ADMINISTRATION_H_
#define FANMILL_CLI_PEOPLE_ADMINISTRATION_H_

#include <string>

#include "absl/status/statusor.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {

// Adds --state.
void AddPeopleState(CommandSpec& command, std::string& state);

// Returns the folder of the file `people`: that of --key, or else the state directory. Refuses a
// user who has only a ticket.
absl::StatusOr<std::string> FindPeople(const ClusterOptions& options, const std::string& state);

// Fills in the address and the key of the cluster in that folder, which must be running.
absl::StatusOr<ClusterOptions> ClusterIn(const std::string& folder, ClusterOptions options);

// Prints the owner's unfinished batches, which a change of the ticket does not affect.
void ListUnfinished(const ClusterOptions& options, const std::string& owner);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_PEOPLE_ADMINISTRATION_H_
