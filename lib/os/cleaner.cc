#include "lib/os/cleaner.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <cerrno>
#include <filesystem>
#include <system_error>
#include <thread>

#include "lib/os/detach.h"

namespace fanmill {
namespace {

enum class Marked { kTop, kFiles, kAll };

// It opens no file, because closing one would end the locks of SQLite in this process.
void MarkTree(const std::string& path, Marked marked, bool is_top = true) {
  struct stat status = {};
  if ((is_top ? stat(path.c_str(), &status) : lstat(path.c_str(), &status)) != 0) return;
  const bool enters = S_ISDIR(status.st_mode) && (is_top || marked != Marked::kTop);
  const bool is_wanted = S_ISREG(status.st_mode) || (enters && marked != Marked::kFiles);
  if (is_wanted && (status.st_mode & S_ISVTX) == 0)
    chmod(path.c_str(), (status.st_mode & ALLPERMS) | S_ISVTX);
  if (!enters) return;
  std::error_code error;
  for (std::filesystem::directory_iterator next(path, error), end; !error && next != end;
       next.increment(error)) {
    MarkTree(next->path(), marked, /*is_top=*/false);
  }
}

// The lock belongs to the open folder, so it outlasts the thread's descriptor.
void HoldLater(int folder) {
  Detach([copy = FileDescriptor(fcntl(folder, F_DUPFD_CLOEXEC, 0))] {
    while (flock(copy.get(), LOCK_SH) != 0 && errno == EINTR) continue;
  });
}

// Returns the mode of a folder that no other user can write to, or 0. In any other folder, the
// sticky bit has a meaning for the kernel.
mode_t ModeOfUnshared(const std::filesystem::path& folder) {
  struct stat status = {};
  return stat(folder.c_str(), &status) == 0 && (status.st_mode & (S_IWGRP | S_IWOTH)) == 0
             ? status.st_mode
             : 0;
}

}  // namespace

FileDescriptor HoldFolder(const std::string& path, std::chrono::seconds patience) {
  constexpr std::chrono::milliseconds kRetry(5);
  FileDescriptor folder(open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (folder.get() < 0) return folder;
  for (auto tries = patience / kRetry; tries > 0; --tries) {
    if (flock(folder.get(), LOCK_SH | LOCK_NB) == 0 || errno != EWOULDBLOCK) return folder;
    std::this_thread::sleep_for(kRetry);
  }
  HoldLater(folder.get());
  return folder;
}

FileDescriptor HoldUsersFolderOf(const std::string& file) {
  const std::string name = "/fanmill-" + std::to_string(geteuid()) + "/";
  const size_t at = file.rfind(name);
  return at == std::string::npos ? FileDescriptor() : HoldFolder(file.substr(0, at) + name);
}

void KeepFiles(const std::string& folder) { MarkTree(folder, Marked::kFiles); }

void KeepFolder(const std::string& folder) { MarkTree(folder, Marked::kAll); }

void KeepTopIfTemporary(const std::string& folder) {
  std::error_code error;
  const std::string real = std::filesystem::canonical(folder, error);
  if ((real.starts_with("/tmp/") || real.starts_with("/var/tmp/")) && ModeOfUnshared(real) != 0)
    MarkTree(real, Marked::kTop);
}

void KeepWithFolder(const std::string& path) {
  if ((ModeOfUnshared(std::filesystem::path(path).parent_path()) & S_ISVTX) != 0)
    MarkTree(path, Marked::kAll, /*is_top=*/false);
}

}  // namespace fanmill
