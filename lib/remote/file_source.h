// FileSource: reads the names and kinds of files below one directory, from the disk or from its
// remote folders. A failed request is an error, and never a missing file. Thread-safe. R222
#ifndef FANMILL_LIB_REMOTE_FILE_SOURCE_H_
#define FANMILL_LIB_REMOTE_FILE_SOURCE_H_

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "lib/remote/object_index.h"

namespace fanmill {

// A name in a folder, with the facts that a listing of the disk gives without a further call.
struct ListedName {
  std::string name;
  bool is_regular = false;
  bool is_link = false;
};

class FileSource {
 public:
  // Without an index, all paths are local. The index outlives this object.
  explicit FileSource(std::string directory, ObjectIndex* index = nullptr, TransferWatch watch = {})
      : directory_(std::move(directory)), index_(index), watch_(std::move(watch)) {}

  bool IsRemote(std::string_view path) const {
    return index_ != nullptr && RemoteFolderOf(index_->store().remotes(), path) != nullptr;
  }
  // Returns true for a local path that has a remote folder below it.
  bool IsAboveRemote(std::string_view path) const;

  // Returns true if the local link leads to a folder that contains a folder of its own path.
  bool LeadsBack(const std::string& link) const;

  // Follows links, and fails only if a store does. `is_link` saves a call for a known link.
  absl::StatusOr<PathFacts> Stat(const std::string& path, bool is_link = false) const;
  // Returns no names if the path is no folder. A local folder leaves the remote ones out.
  // kInvalidArgument concerns only this folder.
  absl::StatusOr<std::vector<ListedName>> Names(const std::string& folder) const;

 private:
  absl::StatusOr<std::vector<ListedName>> NamesOnDisk(const std::string& folder) const;
  std::string OnDisk(const std::string& path) const;

  std::string directory_;
  ObjectIndex* index_;
  TransferWatch watch_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_REMOTE_FILE_SOURCE_H_
