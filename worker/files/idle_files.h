// IdleFiles: decides which files of single tasks leave the cache early. A file stays longer
// if a second task uses it, also after it has left once. Only new files displace others, so a fixed
// set of files stays. The class deletes nothing itself. Thread-safe.
#ifndef FANMILL_WORKER_FILES_IDLE_FILES_H_
#define FANMILL_WORKER_FILES_IDLE_FILES_H_

#include <algorithm>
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

class IdleFiles {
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
    std::erase_if(reused_, [&](const Reused& each) { return names.contains(each.file.name()); });
    uint64_t bytes = 0;
    for (const pb::Content& file : waiting_) bytes += file.size();
    std::vector<pb::Content> leaving;
    for (; bytes > kBytesMax || waiting_.size() > kFilesMax; waiting_.pop_front()) {
      bytes -= waiting_.front().size();
      leaving.push_back(std::move(waiting_.front()));
    }
    std::erase_if(reused_, [&](const Reused& each) {
      if (each.until < new_bytes_) leaving.push_back(each.file);
      return each.until < new_bytes_;
    });
    for (const pb::Content& file : files) {
      if (seen_.insert(file.name()).second) {
        waiting_.push_back(file);
        new_bytes_ += std::max<uint64_t>(file.size(), kBytesMax / kFilesMax);
      } else {  // A second fetch then costs at most half as much as the new files have.
        reused_.push_back({file, new_bytes_ + kBytesMax + 2 * file.size()});
      }
    }
    return leaving;
  }

 private:
  struct Reused {
    pb::Content file;
    uint64_t until;  // of new_bytes_
  };

  std::mutex mutex_;
  uint64_t new_bytes_ = 0;
  std::vector<Reused> reused_;
  std::deque<pb::Content> waiting_;  // oldest first
  std::unordered_set<std::string> seen_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_IDLE_FILES_H_
