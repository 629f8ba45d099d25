#include "lib/journal/secret_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <system_error>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "lib/journal/crc32c.h"
#include "lib/os/cleaner.h"
#include "lib/os/file.h"
#include "lib/os/process.h"

namespace fanmill {
namespace {

constexpr char kSecretsSuffix[] = "-secrets";
constexpr off_t kSecretFileBytesMax = 16 << 20;

std::string WithChecksumLine(const std::string& bytes) {
  return absl::StrCat(Crc32c(bytes), "\n", bytes);
}

absl::Status SecretFileError(const std::string& path, int error) {
  const std::string what = absl::StrCat("cannot write ", path, ": ", ErrorText(error));
  return error == ENOSPC || error == EDQUOT
             ? absl::ResourceExhaustedError(what + "; free some space on that disk")
             : absl::UnavailableError(what + "; check that its directory is writable");
}

absl::Status SyncDirectoryAbove(const std::string& path) {
  return SyncDirectory(std::filesystem::path(path).parent_path() / ".");
}

}  // namespace

absl::Status WriteSecretFile(const std::string& path, const std::string& bytes, bool is_synced) {
  if (unlink(path.c_str()) != 0 && errno != ENOENT) return SecretFileError(path, errno);
  if (bytes.empty()) return absl::OkStatus();
  const FileDescriptor file(
      open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR));
  if (file.get() < 0 || !WriteAll(file.get(), WithChecksumLine(bytes)) ||
      (is_synced && fsync(file.get()) != 0)) {
    const int error = errno;
    unlink(path.c_str());
    return SecretFileError(path, error);
  }
  KeepWithFolder(path);
  return is_synced ? SyncDirectoryAbove(path) : absl::OkStatus();
}

std::string ReadSecretFile(const std::string& path) {
  const FileDescriptor file(open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
  struct stat status = {};
  if (file.get() < 0 || fstat(file.get(), &status) != 0 || status.st_size > kSecretFileBytesMax)
    return "";
  std::string text(static_cast<size_t>(status.st_size), '\0');
  if (!ReadAllAt(file.get(), text, 0)) return "";
  const std::string bytes = text.substr(text.find('\n') + 1);
  return WithChecksumLine(bytes) == text ? bytes : "";
}

absl::Status WriteJournalSecrets(const std::string& journal, const JournalSecrets& secrets,
                                 bool is_synced) {
  const std::string folder = journal + kSecretsSuffix;
  if (!secrets.bytes.empty() && access(folder.c_str(), F_OK) != 0) {
    if (mkdir(folder.c_str(), S_IRWXU) != 0) return SecretFileError(folder, errno);
    KeepWithFolder(folder);
    if (absl::Status synced = SyncDirectoryAbove(folder); !synced.ok()) return synced;
  }
  return WriteSecretFile(absl::StrCat(folder, "/", secrets.batch), secrets.bytes, is_synced);
}

std::vector<JournalSecrets> ReadJournalSecrets(const std::string& journal) {
  std::vector<JournalSecrets> all;
  std::error_code error;
  for (std::filesystem::directory_iterator next(journal + kSecretsSuffix, error), end;
       !error && next != end; next.increment(error)) {
    uint32_t batch = 0;
    if (absl::SimpleAtoi(next->path().filename().string(), &batch))
      all.push_back({batch, ReadSecretFile(next->path())});
  }
  return all;
}

}  // namespace fanmill
