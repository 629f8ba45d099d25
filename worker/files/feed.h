// Feed: the stdin of a task of --pipe or --pipe-part. It is a pipe that gets ranges of a file.
#ifndef FANMILL_WORKER_FILES_FEED_H_
#define FANMILL_WORKER_FILES_FEED_H_

#include <atomic>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "lib/files/block.h"
#include "lib/files/content.h"
#include "lib/os/file.h"

namespace fanmill {

class Feed {
 public:
  static absl::StatusOr<Feed> OfWhole(std::shared_ptr<const FileDescriptor> file);
  // Feeds the header and the part of `files.part_file` that the payload names. Fails if the file
  // has changed since it was cut. `files` outlives the feed.
  static absl::StatusOr<Feed> OfPart(const pb::Files& files, std::string_view payload);

  // The caller closes it when the task has ended, which ends Run at once.
  FileDescriptor TakeReadEnd() { return std::move(read_end_); }
  // Writes until all is written or the task has ended, and closes the pipe. Returns an error if
  // the task has received only a part of its input. REQUIRES: the thread blocks SIGPIPE.
  absl::Status Run(const std::atomic<bool>& has_ended);
  // Returns as CheckPartFile does. The pipe refers to the file's pages instead of copying them, so
  // the caller checks this after the task has ended. R197
  absl::Status CheckUnchanged() const;

 private:
  static absl::StatusOr<Feed> Open(std::shared_ptr<const FileDescriptor> file,
                                   std::vector<BlockRange> ranges);

  std::shared_ptr<const FileDescriptor> file_;
  const pb::Files* part_of_ = nullptr;
  std::vector<BlockRange> ranges_;
  FileDescriptor read_end_;
  FileDescriptor write_end_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_FEED_H_
