#include "lib/net/keys.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zmq.h>

#include <cerrno>
#include <cstdlib>
#include <string_view>

#include "lib/core/byte_order_mark.h"
#include "lib/core/check.h"
#include "lib/os/file.h"
#include "lib/os/process.h"

namespace fanmill {
namespace {

constexpr size_t kKeyFileBytesMax = 256;

absl::Status Refuse(const std::string& path, std::string_view why, std::string_view what_to_do) {
  return absl::InvalidArgumentError(
      fmt::format("cannot use the key file {}: {}; {}", path, why, what_to_do));
}

absl::Status CheckOwnership(const std::string& path, int fd) {
  struct stat file = {};
  FANMILL_CHECK(fstat(fd, &file) == 0);
  if (!S_ISREG(file.st_mode)) return Refuse(path, "it is not a regular file", "use a regular file");
  if (file.st_uid != geteuid()) {
    return Refuse(path, fmt::format("it belongs to user {}, not to you", file.st_uid),
                  "make a copy that belongs to you");
  }
  if ((file.st_mode & 077) != 0) {
    return Refuse(path, "other users can access it", "run chmod 600 " + path);
  }
  return absl::OkStatus();
}

absl::StatusOr<KeyPair> ParseKey(const std::string& path, std::string_view text) {
  // Editors on Windows add these.
  if (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
  if (text.ends_with('\n')) text.remove_suffix(1);
  if (text.ends_with('\r')) text.remove_suffix(1);
  const auto no_key = [&path] {
    return Refuse(path, "it does not contain a Fanmill key", "create one with fanmill keygen");
  };
  if (text.size() != 2 * kKeyChars + 1 || text[kKeyChars] != ' ') return no_key();
  KeyPair key{std::string(text.substr(0, kKeyChars)), std::string(text.substr(kKeyChars + 1))};
  uint8_t bytes[32];
  char derived[kKeyChars + 1];
  if (zmq_z85_decode(bytes, key.public_key.c_str()) == nullptr ||
      zmq_z85_decode(bytes, key.secret_key.c_str()) == nullptr ||
      zmq_curve_public(derived, key.secret_key.c_str()) != 0 || key.public_key != derived) {
    return no_key();
  }
  return key;
}

absl::Status CouldNotMake(const std::string& path, int error) {
  const std::string why =
      fmt::format("could not create the key file {}: {}", path, ErrorText(error));
  if (error == EEXIST) {
    return absl::InvalidArgumentError(why + "; choose another name (a key is never overwritten)");
  }
  return absl::UnavailableError(why + "; choose a file in a writable directory");
}

}  // namespace

KeyPair RandomKeyPair() {
  char public_key[kKeyChars + 1];
  char secret_key[kKeyChars + 1];
  FANMILL_CHECK(zmq_curve_keypair(public_key, secret_key) == 0, "libzmq was built without CURVE");
  return KeyPair{public_key, secret_key};
}

// Under another name first: a process that reads the file sees a whole key or none.
absl::Status MakeKeyFile(const std::string& path) {
  std::string fresh = path + ".XXXXXX";
  const FileDescriptor file(mkostemp(fresh.data(), O_CLOEXEC));  // 0600
  if (file.get() < 0) return CouldNotMake(path, errno);
  const KeyPair key = RandomKeyPair();
  const std::string line = key.public_key + " " + key.secret_key + "\n";
  // The umask may have taken bits away, never added any.
  const bool is_made = fchmod(file.get(), 0600) == 0 && WriteAll(file.get(), line) &&
                       fsync(file.get()) == 0 && link(fresh.c_str(), path.c_str()) == 0;
  const int error = errno;
  unlink(fresh.c_str());
  return is_made ? absl::OkStatus() : CouldNotMake(path, error);
}

absl::StatusOr<KeyPair> LoadKeyFile(const std::string& path) {
  // Not blocking: a pipe in its place must not hold us up.
  const FileDescriptor file(open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
  if (file.get() < 0) {
    if (errno == ELOOP) {
      return Refuse(path, "it is a symbolic link", "use the path of the file itself");
    }
    return absl::InvalidArgumentError(
        fmt::format("could not read the key file {}: {}{}", path, ErrorText(errno),
                    errno == ENOENT ? "; create one with fanmill keygen" : ""));
  }
  if (absl::Status owned = CheckOwnership(path, file.get()); !owned.ok()) return owned;
  char text[kKeyFileBytesMax];
  const ssize_t size = read(file.get(), text, sizeof text);
  return ParseKey(path, std::string_view(text, size < 0 ? 0 : static_cast<size_t>(size)));
}

}  // namespace fanmill
