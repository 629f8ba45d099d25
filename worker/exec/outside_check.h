// OutsideCheck: decides whether this host's files can stand for the submitter's files of the same
// absolute paths. After a success, it costs nothing for the further tasks of the batch. R289
#ifndef FANMILL_WORKER_EXEC_OUTSIDE_CHECK_H_
#define FANMILL_WORKER_EXEC_OUTSIDE_CHECK_H_

#include <string>

#include "lib/os/stamp.h"
#include "lib/transfer/directory.h"
#include "worker/process/spawn.h"

namespace fanmill {

class OutsideCheck {
 public:
  // The spec outlives it.
  explicit OutsideCheck(const pb::Spec& spec) : spec_(spec) {}

  // `search_path` is the PATH of the tasks.
  SpawnFailure Check(const std::string& search_path);

 private:
  std::string FileInPlaceOf(const std::string& path, const std::string& search_path) const;
  bool IsShared(const std::string& path, const Stamp& stamp) const;
  SpawnFailure Refusal(const std::string& own, const std::string& listed) const;

  const pb::Spec& spec_;
  int compared_ = 0;  // the listed files before the first difference
  Stamp differing_;   // that file at its last comparison
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_EXEC_OUTSIDE_CHECK_H_
