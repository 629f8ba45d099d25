#include "pipeline/graph/folder_rest.h"

#include <algorithm>
#include <set>
#include <string_view>

#include "lib/transfer/listing.h"

namespace fanmill::pipeline {

std::string LiteralAbove(const Words& patterns, const std::string& path) {
  for (const std::string& pattern : patterns) {
    if (!IsOpen(pattern) && IsWithin(path, WithoutEscapes(pattern))) return WithoutEscapes(pattern);
  }
  return "";
}

FolderRest FindRestOfFolders(Graph& graph, const Record& record, NodeId task,
                             const FileSet& products) {
  FolderRest rest;
  if (std::ranges::none_of(products, &FileAt::is_folder)) return rest;
  const Words patterns = ReturnsOf(graph.pipeline(), graph.task(task));
  if (std::ranges::all_of(patterns, IsOpen)) return rest;
  std::set<std::string> seen;
  for (const FileAt& product : products) seen.insert(product.path);
  const auto is_rest = [&](const std::string& path) {
    return !LiteralAbove(patterns, path).empty() && seen.insert(path).second &&
           !graph.tree().OwnerOf(path);
  };
  record.successes().ForEachOf(graph.task(task).id, [&](const rows::Success& success) {
    const bool is_of_others = record.IsOfOtherSettings(success);
    std::set<std::string_view> folders;
    for (const rows::Hashed& old : success.products()) {
      if (is_of_others && old.name().ends_with('/')) folders.insert(old.name());
    }
    for (const rows::Hashed& old : success.products()) {
      const std::string top = seen.contains(old.name()) ? "" : LiteralAbove(patterns, old.name());
      // Another setting may have a folder of its own within this one.
      if (top.empty() || (is_of_others && !folders.contains(top + "/"))) continue;
      if (record.IsWritten(old.name()) && is_rest(old.name())) rest.own.push_back(old.name());
    }
  });
  FileSet listed;
  for (const std::string& pattern : patterns) {
    const std::string top = WithoutEscapes(pattern);
    if (!IsOpen(pattern) && record.folder().IsRemote(top) && seen.contains(top + "/"))
      record.folder().ListProduct(top, listed).IgnoreError();  // The folder keeps any fault.
  }
  for (const FileAt& object : listed) {
    const int stage = record.StageOfFile(object.path);
    if (object.is_file() && (stage < 0 || stage == int64_t{graph.dag()[task].stage}) &&
        is_rest(object.path) && record.folder().Has(object.path) && !record.IsWritten(object.path))
      rest.unknown.push_back(object.path);
  }
  return rest;
}

}  // namespace fanmill::pipeline
