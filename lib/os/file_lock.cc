#include "lib/os/file_lock.h"

#include <fcntl.h>

#include <cerrno>

#include "lib/os/file.h"

namespace fanmill {

bool TryLock(int fd) {
  struct flock lock = {};
  lock.l_type = F_WRLCK;
  return fcntl(fd, F_OFD_SETLK, &lock) == 0 || (errno != EAGAIN && errno != EACCES);
}

bool IsLocked(const std::string& path) {
  const FileDescriptor file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  struct flock lock = {};
  lock.l_type = F_RDLCK;
  return fcntl(file.get(), F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

}  // namespace fanmill
