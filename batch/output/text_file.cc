#include "batch/output/text_file.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>
#include <cstddef>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/printable.h"
#include "lib/os/process.h"

namespace fanmill::cli {
namespace {

constexpr size_t kBufferBytesMax = 64 << 10;
constexpr size_t kPathShownBytesMax = 300;
constexpr size_t kReadBytes = 256 << 10;

}  // namespace

absl::Status CouldNotWrite(const std::string& path, int error) {
  const bool full = error == ENOSPC || error == EDQUOT;
  const bool refused = error == EROFS || error == EACCES;
  const char* what_to_do = full      ? "; free some space there"
                           : refused ? "; choose a writable location"
                                     : "";
  return absl::UnavailableError(absl::StrCat(
      "could not write ", Printable(path, kPathShownBytesMax), ": ", ErrorText(error), what_to_do));
}

absl::StatusOr<TextFile> TextFile::Create(std::string path, IfThere if_there) {
  const int how = if_there == IfThere::kRefuse ? O_EXCL : O_TRUNC;
  FileDescriptor file(open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC | how, 0666));
  if (file.get() < 0) return CouldNotWrite(path, errno);
  return TextFile(std::move(path), std::move(file));
}

absl::StatusOr<TextFile> TextFile::CreatePrivate(std::string path) {
  FileDescriptor file(open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  struct stat there = {};
  if (file.get() < 0 || fstat(file.get(), &there) != 0) return CouldNotWrite(path, errno);
  if (S_ISREG(there.st_mode)) {
    const bool is_private = (there.st_mode & 077) == 0 || fchmod(file.get(), 0600) == 0;
    if (!is_private || ftruncate(file.get(), 0) != 0) return CouldNotWrite(path, errno);
  }
  return TextFile(std::move(path), std::move(file));
}

absl::StatusOr<TextFile> TextFile::GoOn(std::string path,
                                        const std::function<void(std::string_view line)>& on_line) {
  struct stat there = {};
  const bool lasts = stat(path.c_str(), &there) != 0 || S_ISREG(there.st_mode);
  if (!lasts) return Create(std::move(path), IfThere::kEmptyIt);  // a pipe, /dev/null
  FileDescriptor file(open(path.c_str(), O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0666));
  if (file.get() < 0) return CouldNotWrite(path, errno);
  std::string bytes;  // of the line that has not ended
  off_t end = 0;      // of the lines
  const auto more = std::make_unique_for_overwrite<char[]>(kReadBytes);
  while (true) {
    const ssize_t got = read(file.get(), more.get(), kReadBytes);
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return CouldNotWrite(path, errno);
    if (got == 0) break;
    bytes.append(more.get(), static_cast<size_t>(got));
    size_t begin = 0;
    for (size_t at; (at = bytes.find('\n', begin)) != std::string::npos; begin = at + 1) {
      on_line(std::string_view(bytes).substr(begin, at - begin));
    }
    end += static_cast<off_t>(begin);
    bytes.erase(0, begin);
  }
  if (ftruncate(file.get(), end) != 0 || lseek(file.get(), end, SEEK_SET) != end) {
    return CouldNotWrite(path, errno);
  }
  return TextFile(std::move(path), std::move(file));
}

absl::Status TextFile::Append(std::string_view text) {
  buffer_.append(text);
  return buffer_.size() < kBufferBytesMax ? absl::OkStatus() : Flush();
}

absl::Status TextFile::Flush() {
  const bool written = WriteAll(file_.get(), buffer_);
  buffer_.clear();
  return written ? absl::OkStatus() : CouldNotWrite(path_, errno);
}

absl::Status TextFile::Sync(bool neighbours) {
  if (absl::Status flushed = Flush(); !flushed.ok()) return flushed;
  // What is no file of a disk has nothing to wait for.
  const bool synced = neighbours ? syncfs(file_.get()) == 0
                                 : fdatasync(file_.get()) == 0 || errno == EINVAL || errno == EROFS;
  return synced ? absl::OkStatus() : CouldNotWrite(path_, errno);
}

}  // namespace fanmill::cli
