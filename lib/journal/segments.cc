#include "lib/journal/segments.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/check.h"
#include "lib/journal/disk.h"
#include "lib/journal/state_directory.h"
#include "lib/os/cleaner.h"
#include "lib/os/process.h"

namespace fanmill {

FileDescriptor HoldSegments(const std::string& folder) {
  FileDescriptor file(open(folder.c_str(), O_RDONLY | O_CLOEXEC));
  struct flock lock = {};
  lock.l_type = F_RDLCK;
  (void)fcntl(file.get(), F_OFD_SETLK, &lock);
  return file;
}

std::string Segments::PathOf(uint64_t segment) const {
  return absl::StrCat(directory_, "/", absl::Dec(segment, absl::kZeroPad6));
}

absl::Status Segments::Failed(const char* what, const std::string& path, int error) const {
  const bool full = error == ENOSPC || error == EDQUOT || error == EFBIG;
  const auto code = full              ? absl::StatusCode::kResourceExhausted
                    : error == ENOENT ? absl::StatusCode::kDataLoss
                                      : absl::StatusCode::kUnavailable;
  const char* advice = full ? "; free some space on that disk"
                            : "; check that the disk works and that the file is writable";
  return absl::Status(code,
                      absl::StrCat("cannot ", what, " ", path, ": ", ErrorText(error), advice));
}

// ---- Start --------------------------------------------------------------------------------------

absl::Status Segments::Recover(const std::vector<SegmentSpan>& spans) {
  std::map<uint64_t, uint64_t> ends;
  for (const SegmentSpan& span : spans) {
    uint64_t& end = ends[span.segment];
    if (span.offset < end) segments_[span.segment].has_overlap = true;
    end = std::max(end, span.offset + span.size);
  }
  for (const auto& [segment, end] : ends) {
    if (absl::Status adopted = Adopt(segment, end); !adopted.ok()) return adopted;
    if (segment + kCachedSegments <= ends.rbegin()->first)
      segments_[segment].file = FileDescriptor();
  }
  for (const SegmentSpan& span : spans) segments_[span.segment].live += span.size;
  return RemoveUnknown();
}

// One that is missing is no error: its bytes are found missing when they are read.
absl::Status Segments::Adopt(uint64_t number, uint64_t end) {
  Segment& segment = segments_[number];
  newest_ = std::max(newest_, number);
  segment.end = end;
  segment.file =
      FileDescriptor(open(PathOf(number).c_str(), O_RDWR | O_NOFOLLOW | O_CLOEXEC, 0600));
  struct stat status = {};
  if (segment.file.get() < 0) {
    return errno == ENOENT ? absl::OkStatus() : Failed("open", PathOf(number), errno);
  }
  if (fstat(segment.file.get(), &status) == 0 && static_cast<uint64_t>(status.st_size) > end &&
      ftruncate(segment.file.get(), static_cast<off_t>(end)) != 0) {
    return Failed("truncate", PathOf(number), errno);
  }
  return absl::OkStatus();
}

absl::Status Segments::RemoveUnknown() const {
  std::error_code error;
  std::filesystem::directory_iterator files(directory_, error);
  if (error == std::errc::no_such_file_or_directory) return absl::OkStatus();
  if (error) return Failed("list", directory_, error.value());
  for (const auto& entry : files) {
    const std::string name = entry.path().filename();
    const bool known = std::any_of(segments_.begin(), segments_.end(), [&](const auto& segment) {
      return absl::StrCat(absl::Dec(segment.first, absl::kZeroPad6)) == name;
    });
    if (!known && unlink(entry.path().c_str()) != 0) return Failed("delete", entry.path(), errno);
  }
  return absl::OkStatus();
}

// ---- Writing ------------------------------------------------------------------------------------

absl::StatusOr<Segments::Segment*> Segments::Writable() {
  if (const auto newest = segments_.find(newest_); newest != segments_.end()) {
    Segment& segment = newest->second;
    if (segment.file.get() >= 0 && segment.end < kSegmentBytesMax) return &segment;
  }
  if (mkdir(directory_.c_str(), 0700) == 0) {
    KeepWithFolder(directory_);
  } else if (errno != EEXIST) {
    return Failed("create", directory_, errno);
  }
  const std::string path = PathOf(newest_ + 1);
  FileDescriptor file(
      open(path.c_str(), O_RDWR | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (file.get() < 0) return Failed("create", path, errno);
  KeepWithFolder(path);
  directory_unsynced_ = true;
  Segment& segment = segments_[++newest_];
  segment.file = std::move(file);
  if (newest_ > kCachedSegments) CloseOld();
  return &segment;
}

// Pages that were never used cost a virtual machine ten times those that were: so what comes next
// takes the place of what is old, and not that of other programs' files.
void Segments::CloseOld() {
  const auto old = segments_.find(newest_ - kCachedSegments);
  if (old == segments_.end()) return;
  const FileDescriptor file(old->second.file.Release());
  if (!old->second.unsynced) (void)posix_fadvise(file.get(), 0, 0, POSIX_FADV_DONTNEED);
}

int Segments::FileOf(uint64_t number, FileDescriptor& spare) const {
  const int fd = segments_.at(number).file.get();
  if (fd >= 0) return fd;
  spare = FileDescriptor(open(PathOf(number).c_str(), O_RDWR | O_NOFOLLOW | O_CLOEXEC));
  return spare.get();
}

absl::StatusOr<SegmentSpan> Segments::Append(std::string_view bytes) {
  const absl::StatusOr<Segment*> writable = Writable();
  if (!writable.ok()) return writable.status();
  Segment& segment = **writable;
  if (!WriteAllAt(segment.file.get(), bytes, segment.end)) {
    const int error = errno;
    (void)!ftruncate(segment.file.get(), static_cast<off_t>(segment.end));
    return Failed("write", PathOf(newest_), error);
  }
  const SegmentSpan span{newest_, segment.end, bytes.size()};
  segment.end += bytes.size();
  segment.live += bytes.size();
  segment.unsynced = true;
  appended_.push_back(span);
  return span;
}

// Without a flag to wait, the call leaves any error to the next fdatasync. See sync_file_range(2).
void Segments::BeginSync(const SegmentSpan& span) const {
  constexpr uint64_t kStepBytes = 1 << 20;
  const uint64_t first = span.offset / kStepBytes * kStepBytes;
  const uint64_t end = (span.offset + span.size) / kStepBytes * kStepBytes;
  if (end == first) return;
  (void)sync_file_range(segments_.at(span.segment).file.get(), static_cast<off_t>(first),
                        static_cast<off_t>(end - first), SYNC_FILE_RANGE_WRITE);
}

absl::Status Segments::Sync() {
  for (auto& [number, segment] : segments_) {
    if (!std::exchange(segment.unsynced, false)) continue;
    FileDescriptor spare;
    if (const int fd = FileOf(number, spare); fd < 0 || fdatasync(fd) != 0) {
      return absl::UnavailableError(Failed("sync", PathOf(number), errno).message());
    }
  }
  if (!std::exchange(directory_unsynced_, false)) return absl::OkStatus();
  const std::string parent = std::filesystem::path(directory_).parent_path();
  for (const std::string& path : {directory_, parent.empty() ? "." : parent}) {
    const FileDescriptor folder(open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (folder.get() < 0 || fsync(folder.get()) != 0) {
      return absl::UnavailableError(Failed("sync", path, errno).message());
    }
  }
  return absl::OkStatus();
}

void Segments::Settle(uint64_t unfreed_max) {
  appended_.clear();
  bool has_emptied = false;
  for (const SegmentSpan& span : std::exchange(dropped_, {})) {
    Segment& segment = segments_[span.segment];
    segment.live -= span.size;
    has_emptied |= segment.live == 0;
    unfreed_.push_back(span);
  }
  if (has_emptied && !IsHeld()) RemoveEmptied(unfreed_max > 0);
  uint64_t bytes = 0;
  for (const SegmentSpan& span : unfreed_) bytes += span.size;
  if (bytes > unfreed_max) FreeDropped();
}

// This test follows the commit, so a reader that takes its hold later cannot see the dropped rows.
bool Segments::IsHeld() const {
  const std::string folder = std::filesystem::path(directory_).parent_path();
  const FileDescriptor file(open(folder.c_str(), O_RDONLY | O_CLOEXEC));
  struct flock lock = {};
  lock.l_type = F_WRLCK;
  return fcntl(file.get(), F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK &&
         DiskAt(folder).free > kHoldFreeBytesMin;
}

// The newest file may go too. The next bytes then begin another one.
void Segments::RemoveEmptied(bool closes_later) {
  for (const SegmentSpan& span : unfreed_) {
    const auto found = segments_.find(span.segment);
    if (found == segments_.end() || found->second.live > 0) continue;
    FileOf(span.segment, found->second.file);  // Otherwise the unlink would free the space.
    unlink(PathOf(span.segment).c_str());
    if (closes_later) {  // Closing frees the space, which can take as long as many commits.
      closed_ =
          std::async([file = std::move(found->second.file)]() mutable { file = FileDescriptor(); });
    }
    segments_.erase(found);
  }
  std::erase_if(unfreed_, [&](const auto& span) { return !segments_.contains(span.segment); });
}

void Segments::FreeDropped(bool ignores_hold) {
  closed_ = {};
  if (unfreed_.empty() || (!ignores_hold && IsHeld())) return;
  RemoveEmptied(/*closes_later=*/false);
  std::ranges::sort(unfreed_, {}, [](auto& span) { return std::pair(span.segment, span.offset); });
  std::vector<SegmentSpan> joined;  // One large hole costs far less than many small ones.
  for (const SegmentSpan& span : std::exchange(unfreed_, {})) {
    if (!joined.empty() && joined.back().segment == span.segment &&
        joined.back().offset + joined.back().size == span.offset) {
      joined.back().size += span.size;
    } else {
      joined.push_back(span);
    }
  }
  for (const SegmentSpan& span : joined) PunchOut(segments_[span.segment], span);
}

// A full disk may refuse the write, and must not prevent a deletion. Only the hole then erases the
// bytes.
bool Segments::Erase(const SegmentSpan& span) {
  if (IsHeld()) return false;
  absl::StatusOr<std::string> bytes = Read(span);  // It checks a damaged span.
  if (!bytes.ok()) return true;
  Segment& segment = segments_.at(span.segment);
  if (segment.has_overlap) return true;
  std::ranges::fill(*bytes, '\0');
  FileDescriptor spare;
  if (WriteAllAt(FileOf(span.segment, spare), *bytes, span.offset)) segment.unsynced = true;
  return true;
}

void Segments::Rollback() {
  dropped_.clear();
  std::reverse(appended_.begin(), appended_.end());
  for (const SegmentSpan& span : std::exchange(appended_, {})) {
    Segment& segment = segments_[span.segment];
    segment.end = span.offset;
    segment.live -= span.size;
    FileDescriptor spare;
    (void)!ftruncate(FileOf(span.segment, spare), static_cast<off_t>(segment.end));
  }
}

// So that its room is free at once. Where the file system cannot, it is when the file goes.
void Segments::PunchOut(const Segment& segment, const SegmentSpan& span) const {
  if (segment.has_overlap) return;
  FileDescriptor spare;
  (void)fallocate(FileOf(span.segment, spare), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                  static_cast<off_t>(span.offset), static_cast<off_t>(span.size));
}

// ---- Reading ------------------------------------------------------------------------------------

FileLoss Segments::FindLoss(size_t count) {
  for (count = std::min(count, segments_.size()); count > 0; --count) {
    auto next = segments_.upper_bound(checked_);
    if (next == segments_.end()) next = segments_.begin();
    const Segment& segment = next->second;
    const std::string path = PathOf(next->first);
    if (segment.live > 0) {
      const int fd = segment.file.get();
      if (fd >= 0 && !IsOpenFileAt(fd, path))
        return {FileLoss::Kind::kOpen, path + " was deleted or replaced"};
      struct stat status = {};
      if (stat(path.c_str(), &status) != 0 || static_cast<uint64_t>(status.st_size) < segment.end)
        return {FileLoss::Kind::kPart, path + " is missing or incomplete"};
    }
    checked_ = next->first;
  }
  return {};
}

absl::StatusOr<std::string> Segments::Read(const SegmentSpan& span) const {
  if (!segments_.contains(span.segment)) return Failed("read", PathOf(span.segment), ENOENT);
  FileDescriptor spare;
  const int fd = FileOf(span.segment, spare);
  struct stat status = {};
  if (fd < 0 || fstat(fd, &status) != 0) return Failed("read", PathOf(span.segment), errno);
  // A damaged span can have any size, so the check precedes the allocation.
  const auto size = static_cast<uint64_t>(status.st_size);
  if (span.offset <= size && span.size <= size - span.offset) {
    std::string bytes(span.size, '\0');
    if (ReadAllAt(fd, bytes, span.offset)) return bytes;
    if (errno != 0) return Failed("read", PathOf(span.segment), errno);
  }
  return absl::DataLossError(PathOf(span.segment) + " is shorter than expected");
}

}  // namespace fanmill
