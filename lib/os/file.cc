#include "lib/os/file.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <memory>

#include "absl/strings/str_cat.h"
#include "lib/os/cleaner.h"
#include "lib/os/process.h"

namespace fanmill {
namespace {

absl::Status CouldNotWrite(const std::string& path, int error) {
  const char* what_to_do = error == EROFS    ? "; choose a writable directory"
                           : error == ENOSPC ? "; free some space on that disk"
                                             : "";
  return absl::UnavailableError(
      absl::StrCat("could not write ", path, ": ", ErrorText(error), what_to_do));
}

// Makes a file of our own. Where others can write too, an existing one may be theirs, and would
// stay open to them.
int MakeFile(const std::string& path) {
  constexpr int kFlags = O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC;
  const int file = open(path.c_str(), kFlags, 0600);
  // After a crash one is left.
  const bool is_left = file < 0 && errno == EEXIST && unlink(path.c_str()) == 0;
  return is_left ? open(path.c_str(), kFlags, 0600) : file;
}

}  // namespace

int64_t ModifiedNs(const struct stat& status) {
  constexpr int64_t kSecondNs = 1'000'000'000;
  constexpr int64_t kSecondsMax = INT64_MAX / kSecondNs - 1;
  const int64_t seconds = std::clamp<int64_t>(status.st_mtim.tv_sec, -kSecondsMax, kSecondsMax);
  return seconds * kSecondNs + status.st_mtim.tv_nsec;
}

std::optional<std::string> ReadToEnd(int fd, size_t bytes_max) {
  std::string all;
  char part[64 << 10];
  while (all.size() <= bytes_max) {
    const ssize_t got = read(fd, part, sizeof part);
    if (got == 0) break;
    if (got < 0) return std::nullopt;
    all.append(part, static_cast<size_t>(got));
  }
  return all;
}

std::string SmallFileText(const std::string& path, size_t bytes_max) {
  const FileDescriptor file(open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  return file.get() < 0 ? "" : ReadToEnd(file.get(), bytes_max).value_or("");
}

std::string TemporaryDirectory() {
  const char* const folders[] = {"/var/tmp", std::getenv("TMPDIR"), "/tmp", std::getenv("HOME")};
  for (const char* folder : folders) {
    if (folder == nullptr || access(folder, W_OK | X_OK) != 0) continue;
    // access(2) ignores the confinement of a task.
    if (access(folder, R_OK) == 0 && FileDescriptor(open(folder, O_RDONLY | O_CLOEXEC)).get() < 0 &&
        errno == EACCES) {
      continue;
    }
    std::error_code error;
    return std::filesystem::absolute(folder, error);  // Tasks run in other directories.
  }
  return folders[0];
}

std::string UsersFolder() { return absl::StrCat(TemporaryDirectory(), "/fanmill-", geteuid()); }

std::string DefaultCache() {
  const char* const named = std::getenv("FANMILL_CACHE");
  if (named != nullptr && named[0] != '\0') return named;
  return UsersFolder();
}

bool WriteAll(int fd, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t written = write(fd, bytes.data(), bytes.size());
    if (written < 0 && errno == EINTR) continue;
    if (written < 0) return false;
    bytes.remove_prefix(static_cast<size_t>(written));
  }
  return true;
}

bool WriteAllAt(int fd, std::string_view bytes, uint64_t offset) {
  while (!bytes.empty()) {
    const ssize_t written = pwrite(fd, bytes.data(), bytes.size(), static_cast<off_t>(offset));
    if (written < 0 && errno == EINTR) continue;
    if (written <= 0) {
      if (written == 0) errno = EIO;
      return false;
    }
    bytes.remove_prefix(static_cast<size_t>(written));
    offset += static_cast<uint64_t>(written);
  }
  return true;
}

bool ReadAllAt(int fd, std::string& bytes, uint64_t offset) {
  for (size_t got = 0; got < bytes.size();) {
    const ssize_t now =
        pread(fd, bytes.data() + got, bytes.size() - got, static_cast<off_t>(offset + got));
    if (now < 0 && errno == EINTR) continue;
    if (now <= 0) {
      if (now == 0) errno = 0;
      return false;
    }
    got += static_cast<size_t>(now);
  }
  return true;
}

absl::Status ReplaceFile(const std::string& path, std::string_view text, bool synced) {
  const std::string fresh = path + ".new";
  const FileDescriptor file(MakeFile(fresh));
  if (file.get() >= 0) KeepWithFolder(fresh);
  if (file.get() < 0 || !WriteAll(file.get(), text) || (synced && fsync(file.get()) != 0) ||
      rename(fresh.c_str(), path.c_str()) != 0) {
    return CouldNotWrite(path, errno);
  }
  if (!synced) return absl::OkStatus();
  const std::string folder = std::filesystem::path(path).parent_path();
  return SyncDirectory(folder.empty() ? "." : folder);
}

absl::Status SyncDirectory(const std::string& path) {
  const FileDescriptor directory(open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (directory.get() < 0 || fsync(directory.get()) != 0) return CouldNotWrite(path, errno);
  return absl::OkStatus();
}

std::vector<std::string> PathsIn(const std::string& folder) {
  std::vector<std::string> paths;
  const std::string prefix = folder.ends_with('/') ? folder : folder + "/";
  const std::unique_ptr<DIR, int (*)(DIR*)> entries(opendir(folder.c_str()), closedir);
  while (const dirent* entry = entries ? readdir(entries.get()) : nullptr) {
    const std::string_view name = entry->d_name;
    if (name != "." && name != "..") paths.push_back(prefix + std::string(name));
  }
  std::ranges::sort(paths);
  return paths;
}

}  // namespace fanmill
