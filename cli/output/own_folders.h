// Names the hosts that have run tasks in a folder of their own instead of the submitter's. R289
#ifndef FANMILL_CLI_OUTPUT_OWN_FOLDERS_H_
#define FANMILL_CLI_OUTPUT_OWN_FOLDERS_H_

#include <cstdint>

#include "lib/client/own_folders.h"

namespace fanmill::cli {

// Prints client::OwnFoldersText to stderr.
void PrintOwnFolders(client::Cluster& cluster, uint32_t batch);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_OUTPUT_OWN_FOLDERS_H_
