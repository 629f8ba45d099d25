// The unpacked folders in the cache, which all workers of a user on a host share. A tree counts
// only with its seal, a file beside it that lists its names, sizes and times. A hard link to
// the seal pins the tree.
#ifndef FANMILL_WORKER_FILES_CACHED_TREES_H_
#define FANMILL_WORKER_FILES_CACHED_TREES_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "lib/transfer/watch.h"
#include "worker/files/work_folder.h"

namespace fanmill {

inline constexpr char kSealSuffix[] = ".seal";

using FillTree = absl::FunctionRef<absl::Status(const std::string& path)>;

// Returns the pinned tree for the key, which is any text. Without an intact one, `fill` creates it
// under a lock, and `changed` gets the name of a file that is the reason, if any. A damaged tree
// stays as long as it has other pins. REQUIRES: `pins` exists.
absl::StatusOr<std::string> UseTree(const std::string& key, const WorkFolder& pins,
                                    const TransferWatch& watch, FillTree fill,
                                    std::string& changed);

struct SealedTree {
  std::string seal;
  uint64_t bytes;
};
// Deletes the trees that a dead worker has left unfinished, and returns the others.
std::vector<SealedTree> ListTrees(const std::string& cache);
// Returns false if the tree is pinned or locked.
bool EvictTree(const std::string& seal);

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_CACHED_TREES_H_
