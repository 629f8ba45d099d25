#include "cli/local/stdout_target.h"

#include <fcntl.h>
#include <stdio_ext.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <system_error>

#include "lib/command/shell_quote.h"
#include "lib/core/printable.h"
#include "lib/terminal/stdout.h"

namespace fanmill::cli {
namespace {

constexpr char kStdoutLink[] = "/proc/self/fd/1";

bool IsNull(const struct stat& status) {
  return S_ISCHR(status.st_mode) && status.st_rdev == makedev(1, 3);
}

std::string Named(const std::string& path) {
  std::error_code error;
  const std::string here = std::filesystem::current_path(error).string() + "/";
  const bool is_here = !error && path.starts_with(here);
  return path.empty() ? "" : ShellQuote(is_here ? path.substr(here.size()) : path);
}

}  // namespace

StdoutTarget StdoutTarget::Here() {
  StdoutTarget target;
  struct stat status = {};
  if (fstat(STDOUT_FILENO, &status) != 0) return target;
  target.device = status.st_dev;
  target.inode = status.st_ino;
  if (isatty(STDOUT_FILENO) != 0) {
    target.kind = Kind::kTerminal;
    target.session = static_cast<uint64_t>(getsid(0));
  } else if (IsNull(status)) {
    target.kind = Kind::kDiscarded;
  } else if (S_ISREG(status.st_mode)) {
    target.kind = Kind::kFile;
    target.bytes = static_cast<uint64_t>(status.st_size);
    target.is_continued = status.st_size > 0 && (fcntl(STDOUT_FILENO, F_GETFL) & O_APPEND) != 0;
    std::error_code error;
    const std::string path = std::filesystem::read_symlink(kStdoutLink, error);
    struct stat named = {};  // a file that was deleted has a name too, which leads nowhere
    const bool leads_there = !error && stat(path.c_str(), &named) == 0 &&
                             named.st_dev == status.st_dev && named.st_ino == status.st_ino;
    if (leads_there) target.path = path;
    if (Printable(target.path, target.path.size()) == target.path) target.name = Named(target.path);
  }
  return target;
}

uint64_t StdoutTarget::BytesHere() {
  struct stat status = {};
  const bool is_file = fstat(STDOUT_FILENO, &status) == 0 && S_ISREG(status.st_mode);
  return is_file ? static_cast<uint64_t>(status.st_size) : StdoutBytes();
}

void StdoutTarget::CutFile(uint64_t size, uint64_t written_max) {
  struct stat status = {};
  if (fstat(STDOUT_FILENO, &status) != 0 || !S_ISREG(status.st_mode)) return;
  __fpurge(stdout);  // or it would be written when the process ends
  const auto now = static_cast<uint64_t>(status.st_size);
  const bool wrote_last = lseek(STDOUT_FILENO, 0, SEEK_CUR) == status.st_size;
  if (!wrote_last || now <= size || now - size > written_max) return;
  const auto end = static_cast<off_t>(size);
  if (ftruncate(STDOUT_FILENO, end) == 0) lseek(STDOUT_FILENO, end, SEEK_SET);
}

bool StdoutTarget::IsSameFile(const StdoutTarget& other) const {
  if (kind != Kind::kFile || other.kind != Kind::kFile) return false;
  return (device == other.device && inode == other.inode) || (!path.empty() && path == other.path);
}

bool StdoutTarget::Follows(const StdoutTarget& other) const {
  if (kind != other.kind) return false;
  switch (kind) {
    case Kind::kFile:
      return IsSameFile(other);
    case Kind::kTerminal:
      return session == other.session;
    case Kind::kDiscarded:
      return true;
    case Kind::kPassed:
      return device == other.device && inode == other.inode;
  }
  return false;
}

bool StdoutTarget::HasAll() const {
  struct stat status = {};
  return kind == Kind::kFile && stat(path.c_str(), &status) == 0 && status.st_dev == device &&
         status.st_ino == inode && static_cast<uint64_t>(status.st_size) >= bytes;
}

}  // namespace fanmill::cli
