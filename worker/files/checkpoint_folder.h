// CheckpointFolder: the files that --checkpoint names in the folder of one attempt. It puts an
// earlier set there, and copies the present one. Settling decides when. R294
#ifndef FANMILL_WORKER_FILES_CHECKPOINT_FOLDER_H_
#define FANMILL_WORKER_FILES_CHECKPOINT_FOLDER_H_

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "lib/files/paths.h"
#include "worker/files/file_set.h"
#include "worker/files/file_supply.h"

namespace fanmill {

class CheckpointFolder {
 public:
  using Stamps = std::map<std::string, Stamp>;  // by path

  // REQUIRES: the folder has the sent files, and nothing of the attempt.
  CheckpointFolder(WorkRoot& root, std::string path, ReturnPatterns patterns);

  // `earlier` may be null. kAborted: a source has changed since it was found.
  absl::Status Restore(const Furnishing* earlier, const TransferWatch& watch) const;
  // Leaves out the sent files that have not changed, so that a retry can send newer ones.
  Stamps List() const;
  bool IsOpenForWriting(const std::string& path) const;
  // Returns copies of the listed files, and takes the unchanged ones from `earlier`. Returns
  // kAborted if a file has gone, or has changed during its copy. `earlier` then has those so far.
  absl::StatusOr<FileSet> Copy(const Stamps& listed, FileSet& earlier,
                               absl::FunctionRef<bool(const std::string&)> is_log,
                               const TransferWatch& watch) const;
  // Returns the patterns that match something, or may do so.
  std::vector<PathPattern> Present() const;

 private:
  void Walk(const PathPattern& pattern, const std::string& path, Stamps& found) const;
  absl::Status CopyFile(FileCopy& copy, bool is_log, const TransferWatch& watch) const;
  bool ReadLink(FileCopy& copy) const;
  std::string Whole(const std::string& path) const { return JoinPath(path_, path); }

  WorkRoot& root_;
  const std::string path_;
  const ReturnPatterns patterns_;  // only `after_success` and `excluded`
  Stamps sent_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_CHECKPOINT_FOLDER_H_
