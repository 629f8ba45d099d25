// Small things about files that the standard library lacks.
#ifndef FANMILL_LIB_OS_FILE_H_
#define FANMILL_LIB_OS_FILE_H_

#include <sys/stat.h>
#include <unistd.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"

namespace fanmill {

class FileDescriptor {
 public:
  explicit FileDescriptor(int fd = -1) : fd_(fd) {}
  FileDescriptor(FileDescriptor&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  FileDescriptor& operator=(FileDescriptor&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }
  ~FileDescriptor() {
    if (fd_ >= 0) close(fd_);
  }
  int get() const { return fd_; }
  // Leaves the closing to the caller.
  int Release() { return std::exchange(fd_, -1); }

 private:
  int fd_;
};

// Returns the file's time of modification in nanoseconds since 1970, from 1678 to 2262.
int64_t ModifiedNs(const struct stat& status);

// Returns /var/tmp if it is writable, or else $TMPDIR, /tmp or the home. /var/tmp comes first,
// because /tmp is memory on many hosts. A container or a diskless node may have it read-only.
std::string TemporaryDirectory();
// Returns fanmill-UID in the temporary directory.
std::string UsersFolder();
// Returns $FANMILL_CACHE, or else UsersFolder.
std::string DefaultCache();

// False with errno set when not all of it could be written.
bool WriteAll(int fd, std::string_view bytes);
bool WriteAllAt(int fd, std::string_view bytes, uint64_t offset);
// Fills `bytes`. False with errno set, to 0 when the file ends before.
bool ReadAllAt(int fd, std::string& bytes, uint64_t offset);
// Reads until the end, or until it has more than `bytes_max`. A failure returns nullopt and sets
// errno. A handled signal is a failure too, so that Ctrl-C ends a wait for stdin.
std::optional<std::string> ReadToEnd(int fd, size_t bytes_max);
// Reads the file in that way, and returns "" after any failure. It never waits for a FIFO. With the
// default, it reads once, and returns up to 64 KiB.
std::string SmallFileText(const std::string& path, size_t bytes_max = 0);

// Replaces `path` as one step: whoever reads sees the old text or the new one, also after a crash
// of this process; with `synced`, of the machine too, and by then the new one.
absl::Status ReplaceFile(const std::string& path, std::string_view text, bool synced = true);
// What stands in the directory survives a crash of the machine.
absl::Status SyncDirectory(const std::string& path);
// Returns the sorted paths of the folder's entries. A missing folder has none.
std::vector<std::string> PathsIn(const std::string& folder);

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_FILE_H_
