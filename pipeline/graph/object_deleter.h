// ObjectDeleter: deletes products from remote folders while the run goes on. An object stays if it
// has got another version meanwhile. An error becomes the fault of the folder.
#ifndef FANMILL_PIPELINE_GRAPH_OBJECT_DELETER_H_
#define FANMILL_PIPELINE_GRAPH_OBJECT_DELETER_H_

#include <optional>
#include <string>

#include "lib/transfer/parallel.h"
#include "pipeline/graph/project_folder.h"

namespace fanmill::pipeline {

class ObjectDeleter {
 public:
  // The folder outlives it.
  explicit ObjectDeleter(const ProjectFolder& folder) : folder_(folder) {}

  // The object counts as missing from now on.
  void Add(const std::string& path);
  // Starts to delete the added objects, unless it is still busy.
  void Continue();
  // Waits until all are gone.
  void Finish();

 private:
  absl::Status Delete(const FileAt& object) const;

  const ProjectFolder& folder_;
  FileSet added_;
  std::optional<Background> work_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_OBJECT_DELETER_H_
