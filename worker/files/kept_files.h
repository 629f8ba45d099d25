// KeptFiles: the files that tasks have written and not returned. They lie in the host's cache as
// kept/BATCH-STAMP-OWNER/task-N/PATH, where all workers and runs of a user share them. A file gets
// there by a rename. Thread-safe. R291
#ifndef FANMILL_WORKER_FILES_KEPT_FILES_H_
#define FANMILL_WORKER_FILES_KEPT_FILES_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>
#include <set>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "lib/core/local.h"

namespace fanmill {

// The limit spares an attempt whose name ends with this, because a full disk is the usual cause.
inline constexpr char kUndeliveredSuffix[] = ".undelivered";

// `space` is the size to which the disk would let the cache grow.
uint64_t DefaultCacheLimit(uint64_t space);
// A limit that the disk cannot hold would leave no room for the files that tasks write.
inline uint64_t LimitWithin(uint64_t space, uint64_t limit) {
  return limit < space ? limit : space / 2;
}
// Fetches for later tasks need the rest of the cache's limit.
inline uint64_t KeptShareOf(uint64_t limit) { return limit - limit / 8; }
uint64_t FreeBytesAt(const std::string& path);

// Each `name` is that of an attempt, as NameOf returns it.
class KeptFiles {
 public:
  explicit KeptFiles(const std::string& cache);

  std::string NameOf(const RunTasks& work) const;
  // For the files of a tool that belong to no task. `name` and `number` are those of its first
  // task.
  static std::string NameOfTool(const std::string& name, uint64_t number);
  std::string PathOf(const std::string& name) const { return folder_ + "/" + name; }

  // Moves a regular file or a link to `path` in the attempt's folder. It replaces nothing. Returns
  // false for any other file, and after an error. Settle follows the last call.
  bool Move(const std::string& from, const std::string& name, std::string_view path);
  // Applies the limit. Returns true if the rest of the cache may now have to shrink.
  bool Settle();
  // Deletes the attempts that are a week old. It looks only once a day, unless it is forced.
  void Expire(bool is_forced = false);
  uint64_t Bytes() const;  // an estimate

  // Returns the folder of the batch that the spec asks for. It exists only for the same owner.
  std::string FolderFor(const pb::Spec& spec) const;
  // Fills `folder` with links to the files that the spec asks for.
  absl::Status LinkInto(const std::string& folder, const pb::Spec& spec) const;
  // Returns a sentence that names the folders that this process has filled, or "".
  std::string Summary();

  // Set these before the first task.
  uint64_t bytes_max = 0;  // of the whole cache; 0: the default
  std::function<uint64_t(uint32_t batch)> stamp_of;
  std::function<void(const std::string&)> on_notice = [](const std::string&) {};

 private:
  class Tally;

  uint64_t Recount(uint64_t limit);

  const std::string folder_;
  std::atomic<uint64_t> unsettled_bytes_{0};
  std::mutex mutex_;
  std::set<std::string> filled_;  // the folders of the first batches
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_KEPT_FILES_H_
