// HostCache: whole files by the names of their content, which all workers of a user on a host
// share. Nothing is synced, so a worker checks an entry's hash at its first use, and its size and
// time at each later one. A hard link in a worker's folder pins an entry. Thread-safe.
#ifndef FANMILL_WORKER_FILES_HOST_CACHE_H_
#define FANMILL_WORKER_FILES_HOST_CACHE_H_

#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "absl/status/statusor.h"
#include "lib/transfer/partial_file.h"
#include "worker/files/file_supply.h"
#include "worker/peers/peers.h"

namespace fanmill {

class HostCache {
 public:
  // `bytes_max` 0: a quarter of the free space, and at most 50 GiB.
  HostCache(WorkRoot& root, uint64_t bytes_max) : root_(root), bytes_max_(bytes_max) {}

  // Finds a source for each file: the submitter's original in `origin`, an entry, or a new entry
  // from `peers`. `is_ahead`: the bytes count as fetched only when a task uses them.
  absl::Status Locate(const pb::FileList& list, const std::string& origin, Peers& peers,
                      const Errand& errand, bool is_ahead, Furnishing& found);
  // Makes an entry of a file of this worker, which has this content, if there is room for it.
  void Keep(const pb::Spec& spec, const std::string& path, const pb::Content& content,
            Peers& peers);
  // Deletes the least recently used entries without a pin, down to the limit or to nothing.
  void Trim(bool deletes_all = false);
  // Trims it after a change of the trees, which also count as entries.
  void Recount();
  bool HasEntry(const pb::Spec& spec,
                const pb::Content& content) const;  // It does not check the bytes.
  void Remove(const pb::Spec& spec, const pb::Content& content);
  // Returns true if so many bytes may be fetched before a task needs them.
  bool HasRoomAhead(uint64_t bytes);
  void CountAdded(uint64_t bytes);
  const std::string& folder() const { return folder_; }

 private:
  struct Checked {
    Stamp stamp;
    std::string key;         // of its content
    bool is_unused = false;  // It was fetched, and no task has had it yet.
    uint64_t peer_bytes = 0;
  };
  struct Request;
  struct Fetch {
    const pb::FileEntry* file;
    std::string key;
    std::unique_ptr<PartialFile> partial;
    uint64_t peer_bytes = 0;
  };

  absl::StatusOr<bool> UseOriginal(const Request& request, const std::string& origin,
                                   Source& source);
  absl::StatusOr<bool> UseEntry(const Request& request, Source& source);
  absl::Status FetchSome(const Request& request, std::vector<Source*>& missing);
  absl::Status Download(const Request& request, std::vector<Fetch>& fetches);
  // Returns true if the source's path has the bytes of its entry, and sets its stamp.
  absl::StatusOr<bool> Check(const std::string& name, const Errand& errand, Source& source);
  void Remember(const std::string& name, Checked checked);

  uint64_t BytesMax();

  WorkRoot& root_;
  const std::string folder_ = root_.cache() + "/files";
  std::mutex mutex_;
  uint64_t bytes_max_;
  std::unordered_map<std::string, Checked> checked_;  // by an entry's key, or an original's path
  std::optional<uint64_t> counted_bytes_;             // at the last look at the folder
  uint64_t added_bytes_ = 0;                          // since then
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_HOST_CACHE_H_
