// Protects files from systemd-tmpfiles, which deletes old ones in /tmp and /var/tmp. It skips each
// folder that has a lock, and each file that has the sticky bit. Other cleaners may ignore both.
// The functions ignore errors, because a file system may support neither.
#ifndef FANMILL_LIB_OS_CLEANER_H_
#define FANMILL_LIB_OS_CLEANER_H_

#include <chrono>
#include <string>

#include "lib/os/file.h"

namespace fanmill {

// The cleaner skips the whole tree while the result is open. If the cleaner is in the folder, the
// call waits for it. After `patience` it returns, and the hold begins when the cleaner has left.
[[nodiscard]] FileDescriptor HoldFolder(const std::string& path,
                                        std::chrono::seconds patience = std::chrono::seconds(2));
// Holds the folder fanmill-UID above the file, if there is one.
[[nodiscard]] FileDescriptor HoldUsersFolderOf(const std::string& file);

// Marks all files of the tree, so that they also stay without a process. Links cannot be marked.
void KeepFiles(const std::string& folder);
// Also marks the folders, for KeepWithFolder.
void KeepFolder(const std::string& folder);
// Marks only the folder and its own files, and only below /tmp or /var/tmp.
void KeepTopIfTemporary(const std::string& folder);
// Marks a new file or folder if the folder above it is marked. ReplaceFile does that by itself.
void KeepWithFolder(const std::string& path);

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_CLEANER_H_
