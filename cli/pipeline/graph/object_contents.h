// ObjectContents: the content and the mode of each published product. A store has neither, and the
// driver never reads the bytes.
#ifndef FANMILL_CLI_PIPELINE_GRAPH_OBJECT_CONTENTS_H_
#define FANMILL_CLI_PIPELINE_GRAPH_OBJECT_CONTENTS_H_

#include <optional>
#include <string>
#include <unordered_map>

#include "cli/pipeline/graph/file_version.h"

namespace fanmill::pipeline {

class ObjectContents {
 public:
  void Set(const std::string& path, const pb::FileEntry& product);
  // Returns nothing unless the product has this digest.
  std::optional<pb::FileEntry> Find(const std::string& path, const Digest& digest) const;
  // Returns the entry with which a task gets a product or a source.
  pb::FileEntry EntryOf(const FileAt& object) const;

 private:
  std::unordered_map<std::string, std::string> entries_;  // serialised, to save memory
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_CLI_PIPELINE_GRAPH_OBJECT_CONTENTS_H_
