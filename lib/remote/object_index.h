// ObjectIndex: what a client knows about the objects of its remote folders. It asks for each fact
// once, and with as few requests as it can. A failed request adds nothing. Thread-safe. R222
#ifndef FANMILL_LIB_REMOTE_OBJECT_INDEX_H_
#define FANMILL_LIB_REMOTE_OBJECT_INDEX_H_

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "lib/remote/object_store.h"

namespace fanmill {

// The facts about one path, in a remote folder or on the disk.
struct PathFacts {
  // kOther is a broken link, a device, a FIFO, a socket or an unreadable path on the disk.
  enum class Kind : uint8_t { kUnknown, kMissing, kFile, kFolder, kOther };

  Kind kind = Kind::kUnknown;
  bool is_link = false;  // The other facts describe its target.
  uint64_t size = 0;
  int64_t time_s = 0;       // of an object
  absl::Status fault = {};  // why no task can get it
};

class ObjectIndex {
 public:
  enum class Reach {
    kMatches,
    kContents,  // also all below a matching folder
    kFolders,   // all names in each folder on the way, which suits products
  };

  // With `lists_for_names`, it lists a folder instead of asking for many names in it.
  explicit ObjectIndex(ObjectStore store, bool lists_for_names = true)
      : store_(std::move(store)), lists_for_names_(lists_for_names) {}
  const ObjectStore& store() const { return store_; }

  // Asks in parallel for all that the patterns reach. It skips local ones.
  absl::Status Foresee(std::span<const std::string> patterns, Reach reach,
                       const TransferWatch& watch);
  // These two need no request after Foresee. kInvalidArgument concerns only this folder.
  // REQUIRES: the path is clean and remote.
  absl::StatusOr<PathFacts> Find(const std::string& path, const TransferWatch& watch);
  absl::StatusOr<std::vector<std::string>> NamesIn(const std::string& folder,
                                                   const TransferWatch& watch);

  PathFacts::Kind KnownKindOf(const std::string& path);

  // Records a change that the caller has made or seen. Without facts, the object is deleted.
  void Set(const std::string& path, const std::optional<ObjectFacts>& facts);
  // Forgets all facts, and repeats the requests so far.
  absl::Status Refresh(const TransferWatch& watch);

 private:
  struct Node {
    PathFacts entry;
    std::map<std::string, Node, std::less<>> children;
    absl::Status odd_key;  // below it
    uint32_t asked = 0;    // So many children were requested singly.
    bool is_no_file = false;
    bool is_listed = false;
    bool is_listed_deeply = false;
    bool has_folders = false;
  };
  enum class Ask { kStat, kList, kDeepList };
  using Asks = std::map<std::string, Ask>;

  Asks Plan(std::span<const std::string> patterns, Reach reach);
  void PlanOne(const std::string& text, Reach reach, Asks& asks);
  absl::Status RequestAll(const Asks& asks, const TransferWatch& watch);
  absl::Status Request(const std::string& path, Ask ask, const TransferWatch& watch);
  void Add(const std::string& path, const ObjectFacts& facts);
  static void Close(Node& folder, bool is_deep);
  // A new node below a listed folder is missing.
  Node& At(const std::string& path);

  const ObjectStore store_;
  const bool lists_for_names_;
  std::mutex asking_;  // One thread at a time asks, so that no listing is requested twice.
  Asks asked_;
  std::mutex mutex_;  // guards the rest
  Node root_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_REMOTE_OBJECT_INDEX_H_
