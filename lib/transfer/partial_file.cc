#include "lib/transfer/partial_file.h"

#include <fcntl.h>
#include <linux/fs.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/sendfile.h>
#include <sys/stat.h>

#include <cerrno>
#include <cstdio>
#include <utility>

namespace fanmill {
namespace {

constexpr size_t kCopyStepBytes = 16 << 20;

bool HasName(int fd, int folder, const std::string& name) {
  struct stat opened = {};
  struct stat named = {};
  return fstat(fd, &opened) == 0 &&
         fstatat(folder, name.c_str(), &named, AT_SYMLINK_NOFOLLOW) == 0 &&
         opened.st_ino == named.st_ino;
}

}  // namespace

// NFS grants an exclusive lock only to a descriptor that may write. On other file systems the lock
// has a descriptor of its own, because a program cannot run while its file is open for writing.
std::unique_ptr<PartialFile> PartialFile::TryCreate(int folder, std::string name, mode_t mode) {
  constexpr int kFlags = O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;
  while (true) {
    FileDescriptor file(openat(folder, name.c_str(), O_RDWR | O_CREAT | O_EXCL | kFlags, mode));
    if (file.get() < 0 && errno != EEXIST) return nullptr;
    FileDescriptor lock(openat(folder, name.c_str(), O_RDONLY | kFlags));
    bool is_locked = lock.get() >= 0 && flock(lock.get(), LOCK_EX | LOCK_NB) == 0;
    if (!is_locked && errno == EBADF)
      lock = FileDescriptor(openat(folder, name.c_str(), O_RDWR | kFlags));
    if (lock.get() < 0 && errno == ENOENT) continue;
    if (lock.get() < 0 || (!is_locked && !TryLock(lock.get()))) return nullptr;
    if (!HasName(lock.get(), folder, name)) continue;
    if (file.get() >= 0 && HasName(file.get(), folder, name)) {
      std::unique_ptr<PartialFile> made(new PartialFile(folder, std::move(name), std::move(lock)));
      made->file_ = std::move(file);
      return made;
    }
    if (unlinkat(folder, name.c_str(), 0) != 0) return nullptr;  // Its writer is dead.
  }
}

PartialFile::~PartialFile() {
  if (!name_.empty()) unlinkat(folder_, name_.c_str(), 0);
}

bool PartialFile::Rename(const std::string& name) {
  file_ = FileDescriptor();
  if (renameat(folder_, name_.c_str(), folder_, name.c_str()) != 0) return false;
  name_.clear();
  lock_ = FileDescriptor();
  return true;
}

bool TryLock(int fd) { return flock(fd, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK; }

bool CopyBytes(int from, int to, const TransferWatch& watch) {
  if (ioctl(to, FICLONE, from) == 0) return true;
  for (off_t offset = 0; watch({}).ok();) {
    const ssize_t copied = sendfile(to, from, &offset, kCopyStepBytes);
    if (copied == 0) return true;
    if (copied < 0 && errno != EINTR) return false;
  }
  errno = ECANCELED;
  return false;
}

}  // namespace fanmill
