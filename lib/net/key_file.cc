#include "lib/net/key_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>

#include "absl/strings/str_cat.h"
#include "lib/core/check.h"
#include "lib/os/file.h"
#include "lib/os/process.h"

namespace fanmill {
namespace {

absl::Status CheckOwnership(const std::string& path, int fd) {
  struct stat file = {};
  FANMILL_CHECK(fstat(fd, &file) == 0);
  if (!S_ISREG(file.st_mode))
    return UnusableKeyFile(path, "it is not a regular file", "use a regular file");
  if (file.st_uid != geteuid()) {
    return UnusableKeyFile(path, absl::StrCat("it belongs to user ", file.st_uid, ", not to you"),
                           "make a copy that belongs to you");
  }
  if ((file.st_mode & 077) != 0) {
    return UnusableKeyFile(path, "other users can access it", "run chmod 600 " + path);
  }
  return absl::OkStatus();
}

absl::Status CouldNotMake(const std::string& path, int error) {
  const std::string why =
      absl::StrCat("could not create the key file ", path, ": ", ErrorText(error));
  if (error == EEXIST) {
    return absl::InvalidArgumentError(why + "; choose another name (a key is never overwritten)");
  }
  return absl::UnavailableError(why + "; choose a file in a writable directory");
}

}  // namespace

// Under another name first: a process that reads the file sees a whole key or none.
absl::Status CreateKeyText(const std::string& path, std::string_view text) {
  std::string fresh = path + ".XXXXXX";
  const FileDescriptor file(mkostemp(fresh.data(), O_CLOEXEC));  // 0600
  if (file.get() < 0) return CouldNotMake(path, errno);
  // The umask may have taken bits away, never added any.
  const bool is_made = fchmod(file.get(), 0600) == 0 && WriteAll(file.get(), text) &&
                       fsync(file.get()) == 0 && link(fresh.c_str(), path.c_str()) == 0;
  const int error = errno;
  unlink(fresh.c_str());
  return is_made ? absl::OkStatus() : CouldNotMake(path, error);
}

absl::StatusOr<std::string> ReadKeyText(const std::string& path) {
  // Not blocking: a pipe in its place must not hold us up.
  const FileDescriptor file(open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
  if (file.get() < 0) {
    if (errno == ELOOP) {
      return UnusableKeyFile(path, "it is a symbolic link", "use the path of the file itself");
    }
    const char* const cure = path.ends_with("/ticket")
                                 ? "; store a ticket with fanmill join"
                                 : "; for a new cluster, create one with fanmill keygen";
    return absl::InvalidArgumentError(absl::StrCat("could not read the key file ", path, ": ",
                                                   ErrorText(errno), errno == ENOENT ? cure : ""));
  }
  if (absl::Status owned = CheckOwnership(path, file.get()); !owned.ok()) return owned;
  char text[kKeyFileBytesMax];
  const ssize_t size = read(file.get(), text, sizeof text);
  return std::string(text, size < 0 ? 0 : static_cast<size_t>(size));
}

absl::Status UnusableKeyFile(const std::string& path, std::string_view why,
                             std::string_view what_to_do) {
  return absl::InvalidArgumentError(absl::StrCat("cannot use the key file ", path, ": ",
                                                 std::string(why), "; ", std::string(what_to_do)));
}

}  // namespace fanmill
