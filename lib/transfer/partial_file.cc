#include "lib/transfer/partial_file.h"

#include <fcntl.h>
#include <linux/fs.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/sendfile.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <utility>

namespace fanmill {
namespace {

constexpr off_t kCopyStepBytes = 16 << 20;
constexpr size_t kHoleBytesMin = 4096;

bool HasName(int fd, int folder, const std::string& name) {
  struct stat opened = {};
  struct stat named = {};
  return fstat(fd, &opened) == 0 &&
         fstatat(folder, name.c_str(), &named, AT_SYMLINK_NOFOLLOW) == 0 &&
         opened.st_ino == named.st_ino;
}

}  // namespace

// One descriptor locks and writes. NFS grants the lock only to a writer, and SMB lets no other
// descriptor write to a locked file. A file system without locks grants every lock.
std::unique_ptr<PartialFile> PartialFile::TryCreate(int folder, std::string name, mode_t mode) {
  const auto open_with = [&](int flags) {
    return FileDescriptor(
        openat(folder, name.c_str(), flags | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, mode));
  };
  while (true) {
    FileDescriptor file = open_with(O_RDWR | O_CREAT | O_EXCL);
    const bool is_new = file.get() >= 0;
    if (!is_new && errno != EEXIST) return nullptr;
    if (!is_new) file = open_with(O_RDWR);
    if (file.get() < 0 && errno == EACCES) file = open_with(O_RDONLY);
    if (file.get() < 0 && errno == ENOENT) continue;
    if (file.get() < 0) return nullptr;
    if (flock(file.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) return nullptr;
    if (!HasName(file.get(), folder, name)) continue;
    if (is_new)
      return std::unique_ptr<PartialFile>(
          new PartialFile(folder, std::move(name), std::move(file)));
    if (unlinkat(folder, name.c_str(), 0) != 0) return nullptr;  // Its writer is dead.
  }
}

PartialFile::~PartialFile() {
  if (!name_.empty()) unlinkat(folder_, name_.c_str(), 0);
}

bool PartialFile::Rename(const std::string& name) {
  if (renameat(folder_, name_.c_str(), folder_, name.c_str()) != 0) return false;
  name_.clear();
  file_ = FileDescriptor();
  return true;
}

bool CopyBytes(int from, int to, const TransferWatch& watch) {
  if (ioctl(to, FICLONE, from) == 0) return true;
  struct stat status = {};
  if (fstat(from, &status) != 0) return false;
  const bool has_holes = status.st_blocks * S_BLKSIZE < status.st_size;
  for (off_t offset = 0; watch({}).ok();) {
    off_t step = kCopyStepBytes;
    if (has_holes) {
      const off_t data = lseek(from, offset, SEEK_DATA);
      if (data < 0 && errno == ENXIO) return ftruncate(to, status.st_size) == 0;
      if (data > offset) offset = lseek(to, data, SEEK_SET);
      const off_t hole = lseek(from, offset, SEEK_HOLE);
      if (hole > offset) step = std::min(step, hole - offset);
    }
    const ssize_t copied = sendfile(to, from, &offset, static_cast<size_t>(step));
    if (copied == 0) return true;
    if (copied < 0 && errno != EINTR) return false;
  }
  errno = ECANCELED;
  return false;
}

bool AppendBytes(int fd, std::string_view bytes, bool is_sparse) {
  if (!is_sparse) return WriteAll(fd, bytes);
  const off_t start = lseek(fd, 0, SEEK_END);
  if (start < 0 || ftruncate(fd, start + std::ssize(bytes)) != 0) return false;
  const std::string zeros(kHoleBytesMin, '\0');
  for (size_t at = 0; at < bytes.size(); at += kHoleBytesMin) {
    const std::string_view block = bytes.substr(at, kHoleBytesMin);
    if (block != zeros && !WriteAllAt(fd, block, static_cast<uint64_t>(start) + at)) return false;
  }
  return true;
}

bool SetModified(int fd, int64_t modified_ns) {
  constexpr int64_t kSecondNs = 1'000'000'000;
  const int64_t rest = (modified_ns % kSecondNs + kSecondNs) % kSecondNs;
  const int64_t seconds = modified_ns / kSecondNs - (modified_ns % kSecondNs < 0 ? 1 : 0);
  const timespec times[2] = {{0, UTIME_OMIT}, {seconds, rest}};
  return modified_ns == 0 || futimens(fd, times) == 0;
}

}  // namespace fanmill
