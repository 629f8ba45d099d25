// ObjectLabels: the labels that name the bytes of objects. A listing has none, so each costs a
// request. An error becomes the fault of the folder.
#ifndef FANMILL_PIPELINE_GRAPH_OBJECT_LABELS_H_
#define FANMILL_PIPELINE_GRAPH_OBJECT_LABELS_H_

#include <cstdint>
#include <string>
#include <unordered_map>

#include "pipeline/file/definition.h"
#include "pipeline/graph/project_folder.h"

namespace fanmill::pipeline {

class ObjectLabels {
 public:
  // The folder outlives it.
  explicit ObjectLabels(const ProjectFolder& folder) : folder_(folder) {}

  // Asks in parallel, once no other bytes can get the listed versions of these objects.
  void Foresee(Words paths);
  // Returns 0 if the object is missing, or has no label.
  uint64_t Of(const std::string& path);
  void Forget() { labels_.clear(); }

 private:
  const ProjectFolder& folder_;
  std::unordered_map<std::string, uint64_t> labels_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_OBJECT_LABELS_H_
