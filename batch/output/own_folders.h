// Names the hosts on which files of a batch have stayed. R289, R291
#ifndef FANMILL_BATCH_OUTPUT_OWN_FOLDERS_H_
#define FANMILL_BATCH_OUTPUT_OWN_FOLDERS_H_

#include <cstdint>

#include "lib/client/own_folders.h"

namespace fanmill::cli {

// Prints client::OwnFoldersText to stderr.
void PrintOwnFolders(client::Cluster& cluster, uint32_t batch);
// Call it after a failure. It names the command that fetches the files which hosts have kept. R291
void PrintKeptFiles(client::Cluster& cluster, uint32_t batch, const pb::Spec& spec);

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OUTPUT_OWN_FOLDERS_H_
