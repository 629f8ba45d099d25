#include "pipeline/graph/object_contents.h"

#include "batch/options/input_files.h"
#include "lib/remote/object_transfer.h"

namespace fanmill::pipeline {

void ObjectContents::Set(const std::string& path, const Digest& digest,
                         const pb::FileEntry& product, uint64_t label) {
  pb::FileEntry kept;
  *kept.mutable_object()->mutable_content() = product.object().content();
  kept.set_is_executable(product.is_executable());
  kept.set_mode(product.mode());
  kept.set_modified_ns(product.modified_ns());
  products_[path] = {digest, label, kept.SerializeAsString()};
}

std::optional<pb::FileEntry> ObjectContents::Find(const std::string& path,
                                                  const Digest& digest) const {
  const auto product = products_.find(path);
  pb::FileEntry kept;
  if (product == products_.end() || product->second.digest != digest ||
      !kept.ParseFromString(product->second.entry))
    return std::nullopt;
  return kept;
}

uint64_t ObjectContents::LabelOf(const std::string& path, const Digest& digest) const {
  const std::optional<pb::FileEntry> entry = Find(path, digest);
  if (!entry) return 0;
  const uint64_t label = products_.at(path).label;
  return label != 0 ? label : LabelOfContent(entry->object().content());
}

void ObjectContents::AddTo(v1::pipeline::File& row) const {
  std::optional<pb::FileEntry> entry = Find(row.path(), Digest::From(row.digest()));
  if (!entry) return;
  *row.mutable_object() = *std::move(entry);
  row.set_label(products_.at(row.path()).label);
}

pb::FileEntry ObjectContents::EntryOf(const FileAt& object) const {
  pb::FileEntry entry =
      cli::EntryOfObject(object.path, object.version.stamp.size, object.version.stamp.changed_s);
  if (const auto product = Find(object.path, object.version.digest)) entry.MergeFrom(*product);
  return entry;
}

}  // namespace fanmill::pipeline
