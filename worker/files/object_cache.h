// ObjectCache: the entries of the host's cache that come from remote folders. An entry has no
// checked hash, so its name covers the start of the machine, and its time shows a later change.
// Thread-safe. R222
#ifndef FANMILL_WORKER_FILES_OBJECT_CACHE_H_
#define FANMILL_WORKER_FILES_OBJECT_CACHE_H_

#include <cstdint>
#include <mutex>
#include <string>
#include <unordered_map>

#include "absl/status/statusor.h"
#include "lib/remote/object_store.h"
#include "worker/files/host_cache.h"

namespace fanmill {

class ObjectCache {
 public:
  enum class Use { kAhead, kOwn, kCommon };

  // An own file of at least `moved_bytes_min` moves to the first task that uses it.
  ObjectCache(WorkRoot& root, uint64_t bytes_max, uint64_t moved_bytes_min)
      : root_(root), limit_(root, bytes_max), moved_bytes_min_(moved_bytes_min) {}

  // Gives the source a pin with its bytes at its `path`. Returns true if they count as downloaded.
  absl::StatusOr<bool> Locate(const ObjectStore& store, const std::string& endpoint, Use use,
                              const TransferWatch& watch, Source& source);
  // Makes an entry of a product, if there is room for it.
  void Keep(const std::string& path, const pb::Content& content);
  HostCache& limit() { return limit_; }

 private:
  enum class Seen { kNever, kDownloaded, kUsed };

  absl::StatusOr<bool> Pin(const ObjectStore& store, const std::string& entry,
                           const TransferWatch& watch, const Source& source);
  void Add(const std::string& path, const std::string& entry);
  std::string EntryOf(const std::string& name, uint64_t size) const;
  // Returns the earlier state.
  Seen Note(const std::string& entry, Seen now);

  WorkRoot& root_;
  HostCache limit_;  // It counts and deletes the entries of all kinds.
  const uint64_t moved_bytes_min_;
  std::mutex mutex_;
  std::unordered_map<size_t, Seen> seen_;  // by a hash of the entry's path
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_OBJECT_CACHE_H_
