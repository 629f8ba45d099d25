#include "worker/files/feed.h"

#include <fcntl.h>
#include <poll.h>

#include <algorithm>
#include <cerrno>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/files/paths.h"
#include "lib/os/process.h"
#include "lib/os/stamp.h"
#include "lib/transfer/part_file.h"

namespace fanmill {
namespace {

constexpr int kFeedPipeBytes = 1 << 20;  // the most that Linux grants by default
constexpr size_t kFeedCopyBytes = 64 << 10;
constexpr int kFeedWaitMs = 50;

// Returns as write(2) does. Some file systems cannot splice.
ssize_t MoveBytes(int file, const BlockRange& range, int pipe) {
  auto offset = static_cast<off_t>(range.offset);
  const ssize_t moved = splice(file, &offset, pipe, nullptr, range.size, SPLICE_F_NONBLOCK);
  if (moved >= 0 || errno != EINVAL) return moved;
  std::string bytes(std::min<uint64_t>(range.size, kFeedCopyBytes), '\0');
  const ssize_t read = pread(file, bytes.data(), bytes.size(), offset);
  return read <= 0 ? read : write(pipe, bytes.data(), static_cast<size_t>(read));
}

FileDescriptor OpenPartFile(const pb::Files& files) {
  return FileDescriptor(open(files.part_file().c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
}

}  // namespace

absl::StatusOr<Feed> Feed::OfWhole(std::shared_ptr<const FileDescriptor> file) {
  const uint64_t size = Stamp::Of(file->get()).size;
  return Open(std::move(file), {{0, size}});
}

absl::StatusOr<Feed> Feed::OfPart(const pb::Files& files, std::string_view payload) {
  const std::optional<BlockRange> range = ParseBlock(payload);
  if (!range.has_value()) return absl::InvalidArgumentError("the task names no part of a file");
  auto file = std::make_shared<const FileDescriptor>(OpenPartFile(files));
  if (file->get() < 0) {
    const std::string why = ErrorText(errno);
    return absl::NotFoundError(absl::StrCat("cannot read ", PathText(files.part_file()), ": ", why,
                                            "; to send the blocks to the tasks, use --pipe"));
  }
  absl::StatusOr<Feed> feed = Open(std::move(file), {{0, files.header_bytes()}, *range});
  if (!feed.ok()) return feed;
  feed->part_of_ = &files;
  if (absl::Status same = feed->CheckUnchanged(); !same.ok()) return same;
  return feed;
}

absl::StatusOr<Feed> Feed::Open(std::shared_ptr<const FileDescriptor> file,
                                std::vector<BlockRange> ranges) {
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) != 0) {
    return absl::UnavailableError("cannot create a pipe for the task's stdin: " + ErrorText(errno));
  }
  Feed feed;
  feed.file_ = std::move(file);
  feed.ranges_ = std::move(ranges);
  feed.read_end_ = FileDescriptor(ends[0]);
  feed.write_end_ = FileDescriptor(ends[1]);
  fcntl(ends[1], F_SETFL, O_NONBLOCK);
  if (feed.ranges_.back().size > kFeedCopyBytes) fcntl(ends[1], F_SETPIPE_SZ, kFeedPipeBytes);
  return feed;
}

absl::Status Feed::Run(const std::atomic<bool>& has_ended) {
  const FileDescriptor pipe = std::move(write_end_);
  for (BlockRange range : ranges_) {
    while (range.size > 0 && !has_ended) {
      const ssize_t moved = MoveBytes(file_->get(), range, pipe.get());
      if (moved > 0) {
        range = {range.offset + moved, range.size - moved};
      } else if (moved < 0 && errno == EPIPE) {
        return absl::OkStatus();  // A task need not read its whole block.
      } else if (moved < 0 && (errno == EAGAIN || errno == EINTR)) {
        pollfd room{pipe.get(), POLLOUT, 0};
        poll(&room, 1, kFeedWaitMs);
      } else {
        return absl::DataLossError("the task has received only a part of its block: " +
                                   (moved == 0 ? "the file has become shorter" : ErrorText(errno)));
      }
    }
  }
  return absl::OkStatus();
}

absl::Status Feed::CheckUnchanged() const {
  if (part_of_ == nullptr) return absl::OkStatus();
  OpenPartFile(*part_of_);  // NFS refreshes its cached size and time when a file is opened.
  return CheckPartFile(file_->get(), *part_of_, ranges_);
}

}  // namespace fanmill
