// Deletes products that nothing needs. A file goes only if it has the bytes that a task has
// written.
#ifndef FANMILL_PIPELINE_DRIVER_DELETION_H_
#define FANMILL_PIPELINE_DRIVER_DELETION_H_

#include <string>

#include "absl/status/statusor.h"
#include "pipeline/graph/project.h"

namespace fanmill::pipeline {

// Returns false if the file has other bytes, or is gone. It also deletes the folders that this
// empties, as far as they lie within `top` and no other task has returned them.
absl::StatusOr<bool> DeleteProduct(Project& project, const std::string& path,
                                   const std::string& top);

// Deletes the files of the task's successes that its new literal folders lack.
// REQUIRES: the graph has admitted the new products, and the record lacks the new success.
void DeleteRestOfFolders(Project& project, NodeId task, const FileSet& products);

// Deletes the temporary products whose readers have succeeded. A product that was made again twice
// stays until the end, so that the rounds of a run cannot go on for ever.
class Sweeper {
 public:
  // The project outlives it. With `keeps_all`, it deletes nothing.
  Sweeper(Project& project, bool keeps_all) : project_(project), keeps_all_(keeps_all) {}

  // REQUIRES: the record's log is flushed.
  void Sweep();
  void OnNewRound() { spared_.clear(); }
  void Finish();

 private:
  void Delete(const std::string& path);

  Project& project_;
  const bool keeps_all_;
  Words spared_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_DRIVER_DELETION_H_
