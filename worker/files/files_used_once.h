// FilesUsedOnce: decides which files of single tasks leave the cache early. A file stays if a
// second task uses it, also after it has left once. The class deletes nothing itself. Thread-safe.
#ifndef FANMILL_WORKER_FILES_FILES_USED_ONCE_H_
#define FANMILL_WORKER_FILES_FILES_USED_ONCE_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <string>
#include <unordered_set>
#include <utility>
#include <vector>

#include "lib/files/content.h"

namespace fanmill {

class FilesUsedOnce {
 public:
  // These limit the files that wait for a second use, without those of the newest task.
  static constexpr uint64_t kBytesMax = 32 << 20;
  static constexpr size_t kFilesMax = 256;
  static constexpr size_t kSeenMax = 4096;  // names that it remembers

  // Takes the files of one task. Returns the files of earlier tasks that should leave the cache.
  std::vector<pb::Content> OnUse(const std::vector<pb::Content>& files) {
    const std::lock_guard lock(mutex_);
    if (seen_.size() >= kSeenMax) seen_.clear();
    std::unordered_set<std::string> names;
    for (const pb::Content& file : files) names.insert(file.name());
    std::erase_if(waiting_, [&](const pb::Content& file) { return names.contains(file.name()); });
    uint64_t bytes = 0;
    for (const pb::Content& file : waiting_) bytes += file.size();
    std::vector<pb::Content> leaving;
    for (; bytes > kBytesMax || waiting_.size() > kFilesMax; waiting_.pop_front()) {
      bytes -= waiting_.front().size();
      leaving.push_back(std::move(waiting_.front()));
    }
    for (const pb::Content& file : files) {
      if (seen_.insert(file.name()).second) waiting_.push_back(file);
    }
    return leaving;
  }

 private:
  std::mutex mutex_;
  std::deque<pb::Content> waiting_;  // oldest first
  std::unordered_set<std::string> seen_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_FILES_USED_ONCE_H_
