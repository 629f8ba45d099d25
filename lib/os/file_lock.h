// A lock that belongs to an open file. It passes to children, and ends with the last descriptor.
// Unlike flock, it can be tested without being taken.
#ifndef FANMILL_LIB_OS_FILE_LOCK_H_
#define FANMILL_LIB_OS_FILE_LOCK_H_

#include <string>

namespace fanmill {

// Returns false only if another open file has the lock. A disk without locks grants all of them.
bool TryLock(int fd);
bool IsLocked(const std::string& path);

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_FILE_LOCK_H_
