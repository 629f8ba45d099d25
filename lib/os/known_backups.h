// A backup has the cluster's key, and usually lies on a disk that the tasks of tickets can open.
// A state directory therefore links to the folders of its backups, and workers close these. R302
#ifndef FANMILL_LIB_OS_KNOWN_BACKUPS_H_
#define FANMILL_LIB_OS_KNOWN_BACKUPS_H_

#include <string>
#include <vector>

#include "absl/status/status.h"

namespace fanmill {

// This file marks a backup.
inline constexpr char kBackupIndexFile[] = "fanmill-backup.txt";

// Records the folder above the backup, because people rename their backups.
absl::Status RememberBackup(const std::string& state, const std::string& backup);
// Returns all backups that the recorded folders have now.
std::vector<std::string> KnownBackups(const std::string& state);

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_KNOWN_BACKUPS_H_
