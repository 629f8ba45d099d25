// Stamp: the facts about a file that show, without reading it, whether it has changed.
#ifndef FANMILL_WORKER_FILES_STAMP_H_
#define FANMILL_WORKER_FILES_STAMP_H_

#include <sys/stat.h>

#include <cstdint>
#include <string>

#include "lib/os/file.h"

namespace fanmill {

struct Stamp {
  Stamp() = default;  // of a missing file
  explicit Stamp(const struct stat& status)
      : inode(status.st_ino),
        size(static_cast<uint64_t>(status.st_size)),
        modified_ns(ModifiedNs(status)),
        changed_s(status.st_ctim.tv_sec),
        changed_ns(status.st_ctim.tv_nsec),
        mode(status.st_mode) {}

  // It follows links.
  static Stamp Of(const std::string& path) {
    struct stat status = {};
    return stat(path.c_str(), &status) == 0 ? Stamp(status) : Stamp();
  }
  static Stamp Of(int fd) {
    struct stat status = {};
    return fstat(fd, &status) == 0 ? Stamp(status) : Stamp();
  }

  bool operator==(const Stamp&) const = default;
  // A further link or another mode does not change the data.
  bool HasDataOf(const Stamp& other) const {
    return mode != 0 && inode == other.inode && size == other.size &&
           modified_ns == other.modified_ns;
  }
  bool IsExecutable() const { return (mode & S_IXUSR) != 0; }

  uint64_t inode = 0;
  uint64_t size = 0;
  int64_t modified_ns = 0;
  int64_t changed_s = 0;
  int64_t changed_ns = 0;
  mode_t mode = 0;
};

// Returns false with errno set. A time of 0 is none, and changes nothing.
inline bool SetModified(int fd, int64_t modified_ns) {
  constexpr int64_t kSecondNs = 1'000'000'000;
  const int64_t rest = (modified_ns % kSecondNs + kSecondNs) % kSecondNs;
  const int64_t seconds = modified_ns / kSecondNs - (modified_ns % kSecondNs < 0 ? 1 : 0);
  const timespec times[2] = {{0, UTIME_OMIT}, {seconds, rest}};
  return modified_ns == 0 || futimens(fd, times) == 0;
}

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_STAMP_H_
