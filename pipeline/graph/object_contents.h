// ObjectContents: the content and the mode of each published product. A store has neither, and the
// driver never reads the bytes.
#ifndef FANMILL_PIPELINE_GRAPH_OBJECT_CONTENTS_H_
#define FANMILL_PIPELINE_GRAPH_OBJECT_CONTENTS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <unordered_map>

#include "pipeline/graph/file_version.h"
#include "proto/pipeline.pb.h"

namespace fanmill::pipeline {

class ObjectContents {
 public:
  // The product of another copy has its label, but only the size of its content.
  void Set(const std::string& path, const Digest& digest, const pb::FileEntry& product,
           uint64_t label = 0);
  // These return nothing or 0 unless the product has this digest.
  std::optional<pb::FileEntry> Find(const std::string& path, const Digest& digest) const;
  uint64_t LabelOf(const std::string& path, const Digest& digest) const;
  void AddTo(v1::pipeline::File& row) const;
  // Returns the entry with which a task gets a product or a source.
  pb::FileEntry EntryOf(const FileAt& object) const;

 private:
  struct Product {
    Digest digest;
    uint64_t label;
    std::string entry;  // serialised, to save memory
  };

  std::unordered_map<std::string, Product> products_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_OBJECT_CONTENTS_H_
