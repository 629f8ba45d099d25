// Stamp: the facts about a file that show, without reading it, whether it has changed.
#ifndef FANMILL_LIB_OS_STAMP_H_
#define FANMILL_LIB_OS_STAMP_H_

#include <fcntl.h>
#include <sys/stat.h>

#include <cstdint>
#include <ctime>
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
        links(status.st_nlink),
        mode(status.st_mode) {
    // A file system's clock ticks every few milliseconds, or every one or two seconds.
    constexpr int64_t kTickNs = 20'000'000;
    constexpr int64_t kSecondNs = 1'000'000'000;
    timespec now = {};
    clock_gettime(CLOCK_REALTIME, &now);
    const int64_t now_ns = now.tv_sec * kSecondNs + now.tv_nsec;
    is_young = changed_ns == 0 ? changed_s >= now.tv_sec - 2
                               : modified_ns > now_ns - kTickNs && modified_ns <= now_ns;
  }

  // It follows links.
  static Stamp Of(const std::string& path) {
    struct stat status = {};
    return stat(path.c_str(), &status) == 0 ? Stamp(status) : Stamp();
  }
  // It does not follow a link.
  static Stamp OfName(int folder, const char* name) {
    struct stat status = {};
    return fstatat(folder, name, &status, AT_SYMLINK_NOFOLLOW) == 0 ? Stamp(status) : Stamp();
  }
  static Stamp Of(int fd) {
    struct stat status = {};
    return fstat(fd, &status) == 0 ? Stamp(status) : Stamp();
  }

  bool operator==(const Stamp& other) const {
    return HasDataOf(other) && changed_s == other.changed_s && changed_ns == other.changed_ns &&
           links == other.links && mode == other.mode;
  }
  // A further link or another mode does not change the data.
  bool HasDataOf(const Stamp& other) const {
    return mode != 0 && inode == other.inode && size == other.size &&
           modified_ns == other.modified_ns;
  }

  uint64_t inode = 0;
  uint64_t size = 0;
  int64_t modified_ns = 0;
  int64_t changed_s = 0;
  int64_t changed_ns = 0;
  uint64_t links = 0;
  mode_t mode = 0;
  bool is_young = false;  // The next change may keep these times, so only the bytes can show it.
};

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_STAMP_H_
