// DirectoryCheck: decides whether this host's folder can stand for the submitter's directory of the
// same path. It compares them once, and a shared directory costs nothing after that. R289
#ifndef FANMILL_WORKER_EXEC_DIRECTORY_CHECK_H_
#define FANMILL_WORKER_EXEC_DIRECTORY_CHECK_H_

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lib/core/local.h"
#include "lib/os/stamp.h"
#include "lib/transfer/directory.h"
#include "worker/process/spawn.h"

namespace fanmill {

class DirectoryCheck {
 public:
  // The spec outlives it.
  explicit DirectoryCheck(const pb::Spec& spec)
      : spec_(spec), is_shared_(!spec.has_directory() || spec.files().scratch()) {}

  // These two return no failure if the host lacks the directory, because Resolve reports that.
  SpawnFailure CheckTask(const TaskToRun& task);
  SpawnFailure CheckTool();
  // Returns true if a check has found another folder than the submitter's.
  bool is_own() const { return paths_.has_value(); }

 private:
  SpawnFailure CheckListed();
  SpawnFailure CheckUnlisted(const std::vector<std::string>& words) const;
  bool NeedsComparison(const std::string& path) const;
  std::string DifferenceOf(const pb::NamedFile& file) const;
  SpawnFailure Refusal(const std::string& difference) const;

  const pb::Spec& spec_;
  bool is_shared_;
  std::optional<NamedPaths> paths_;  // of a folder of the host's own
  std::set<std::string> equal_;      // A task may have changed them since.
  int compared_ = 0;                 // the listed files before the first difference
  std::string difference_;           // of that file
  Stamp differing_;                  // that file at its last comparison
  int64_t found_unix_ns_ = 0;        // No task of the batch had run here before.
  bool is_networked_ = false;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_DIRECTORY_CHECK_H_
