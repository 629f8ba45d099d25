// Names the hosts that have run tasks in a folder of their own instead of the submitter's. R289
#ifndef FANMILL_CLI_OUTPUT_OWN_FOLDERS_H_
#define FANMILL_CLI_OUTPUT_OWN_FOLDERS_H_

#include <cstdint>
#include <string>

#include "lib/client/cluster.h"

namespace fanmill::cli {

// Returns "" if there is no such host, or if the controller does not reply soon.
std::string OwnFoldersText(client::Cluster& cluster, uint32_t batch);
// Prints that text to stderr.
void PrintOwnFolders(client::Cluster& cluster, uint32_t batch);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_OUTPUT_OWN_FOLDERS_H_
