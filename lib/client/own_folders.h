// Names the hosts that have run tasks in a folder of their own instead of the submitter's. R289
#ifndef FANMILL_LIB_CLIENT_OWN_FOLDERS_H_
#define FANMILL_LIB_CLIENT_OWN_FOLDERS_H_

#include <cstdint>
#include <string>

#include "lib/client/cluster.h"

namespace fanmill::client {

// Returns false if the tasks have a private folder, or if the user has chosen the directory.
inline bool MayRunInOwnFolders(const pb::Spec& spec) {
  return spec.has_directory() && !spec.files().scratch();
}

// Returns "" if there is no such host, or if the controller does not reply soon.
std::string OwnFoldersText(Cluster& cluster, uint32_t batch);
std::string OwnFoldersText(const pb::BatchSummary& summary);

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_OWN_FOLDERS_H_
