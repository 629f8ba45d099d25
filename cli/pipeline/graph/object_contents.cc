#include "cli/pipeline/graph/object_contents.h"

#include "cli/base/input_files.h"

namespace fanmill::pipeline {

void ObjectContents::Set(const std::string& path, const pb::FileEntry& product) {
  pb::FileEntry kept;
  *kept.mutable_object()->mutable_content() = product.object().content();
  kept.set_is_executable(product.is_executable());
  kept.set_mode(product.mode());
  kept.set_modified_ns(product.modified_ns());
  entries_[path] = kept.SerializeAsString();
}

std::optional<pb::FileEntry> ObjectContents::Find(const std::string& path,
                                                  const Digest& digest) const {
  if (!entries_.contains(path)) return std::nullopt;
  pb::FileEntry kept;
  if (!kept.ParseFromString(entries_.at(path)) ||
      FileDigest(kept.object().content(), kept.is_executable()) != digest)
    return std::nullopt;
  return kept;
}

pb::FileEntry ObjectContents::EntryOf(const FileAt& object) const {
  pb::FileEntry entry =
      cli::EntryOfObject(object.path, object.version.stamp.size, object.version.stamp.changed_s);
  if (const auto product = Find(object.path, object.version.digest)) entry.MergeFrom(*product);
  return entry;
}

}  // namespace fanmill::pipeline
