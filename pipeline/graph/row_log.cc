#include "pipeline/graph/row_log.h"

#include <fcntl.h>

#include <cerrno>

#include "absl/strings/str_cat.h"
#include "batch/output/text_file.h"
#include "lib/files/paths.h"
#include "lib/journal/crc32c.h"
#include "lib/os/process.h"
#include "lib/os/stamp.h"
#include "lib/transfer/file_fault.h"

namespace fanmill::pipeline {
namespace {

constexpr size_t kFrameBytes = RowLog::kFrameBytes;

uint32_t NumberAt(std::string_view bytes) {
  uint32_t number = 0;
  for (int i = 3; i >= 0; --i) number = number << 8 | static_cast<uint8_t>(bytes[i]);
  return number;
}

// Returns "" if the first row is damaged or incomplete.
std::string_view FirstRowOf(std::string_view bytes) {
  if (bytes.size() <= kFrameBytes) return {};
  const std::string_view row = bytes.substr(kFrameBytes, NumberAt(bytes));
  return row.size() == NumberAt(bytes) && Crc32c(row) == NumberAt(bytes.substr(4)) ? row : "";
}

}  // namespace

absl::StatusOr<std::string> ReadWholeFile(const std::string& path) {
  const FileDescriptor file(open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  if (file.get() >= 0) {
    std::string bytes(Stamp::Of(file.get()).size, '\0');
    if (ReadAllAt(file.get(), bytes, 0)) return bytes;
  }
  const int error = errno;
  return absl::Status(
      error == ENOENT ? absl::StatusCode::kNotFound : absl::StatusCode::kPermissionDenied,
      absl::StrCat("cannot read ", PathText(path), ": ", ErrorText(error)));
}

absl::Status DiskError(const std::string& path, int error) {
  return FileError(FileFault::kTarget, cli::CouldNotWrite(path, error).message());
}

absl::Status RowLog::Read(absl::FunctionRef<void(std::string_view)> take) {
  const absl::StatusOr<std::string> bytes = ReadWholeFile(path_);
  if (!bytes.ok()) return absl::IsNotFound(bytes.status()) ? absl::OkStatus() : bytes.status();
  const std::string_view all = *bytes;
  if (HasOtherNumber(all, head_)) {
    return absl::FailedPreconditionError(PathText(path_) +
                                         " is from a newer version of Fanmill; use that version, "
                                         "or delete the file to run all tasks again");
  }
  if (all.starts_with(head_)) size_ = all.size() - Split(all.substr(head_.size()), take).size();
  return absl::OkStatus();
}

absl::Status RowLog::Open(mode_t mode) {
  file_ = FileDescriptor(
      open(path_.c_str(), O_RDWR | O_CREAT | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC, mode));
  if (file_.get() < 0 ||
      (Stamp::Of(file_.get()).size != size_ && ftruncate(file_.get(), size_) != 0))
    return DiskError(path_, errno);
  if (size_ == 0) waiting_.insert(0, head_);
  return Flush();
}

std::optional<RowLog::Place> RowLog::Add(std::string_view row) {
  const Place place{size_ + waiting_.size(), kFrameBytes + row.size()};
  Frame(row, waiting_);
  return file_.get() >= 0 ? std::optional(place) : std::nullopt;
}

std::string RowLog::RowAt(Place place) const {
  if (place.offset >= size_)
    return std::string(FirstRowOf(std::string_view(waiting_).substr(place.offset - size_)));
  std::string bytes(place.bytes, '\0');
  return ReadAllAt(file_.get(), bytes, place.offset) ? std::string(FirstRowOf(bytes)) : "";
}

absl::Status RowLog::Flush() {
  if (!WriteAllAt(file_.get(), waiting_, size_)) return DiskError(path_, errno);
  size_ += std::exchange(waiting_, {}).size();
  return absl::OkStatus();
}

absl::Status RowLog::Sync() const {
  return fdatasync(file_.get()) == 0 ? absl::OkStatus() : DiskError(path_, errno);
}

void RowLog::Frame(std::string_view row, std::string& to) {
  for (const uint32_t number : {static_cast<uint32_t>(row.size()), Crc32c(row)}) {
    for (int shift = 0; shift < 32; shift += 8) to += static_cast<char>(number >> shift);
  }
  to += row;
}

std::string_view RowLog::Split(std::string_view bytes,
                               absl::FunctionRef<void(std::string_view)> take) {
  for (std::string_view row = FirstRowOf(bytes); !row.empty(); row = FirstRowOf(bytes)) {
    take(row);
    bytes.remove_prefix(kFrameBytes + row.size());
  }
  return bytes;
}

bool RowLog::HasOtherNumber(std::string_view bytes, std::string_view head) {
  const size_t number = head.rfind(' ') + 1;
  const size_t end = bytes.find_first_not_of("0123456789", number);
  return !bytes.starts_with(head) && bytes.starts_with(head.substr(0, number)) &&
         end != bytes.npos && bytes[end] == '\n';
}

}  // namespace fanmill::pipeline
