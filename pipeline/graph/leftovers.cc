#include "pipeline/graph/leftovers.h"

#include <algorithm>
#include <filesystem>
#include <optional>
#include <set>
#include <unordered_set>

namespace fanmill::pipeline {
namespace {

// A task that has not succeeded may return the files of its last success again. If that is of
// another setting, the same holds for the files of the present one.
std::unordered_set<std::string> PendingProducts(const Project& project) {
  const Graph& graph = project.graph;
  const Record& record = project.record;
  std::unordered_set<std::string> paths;
  for (NodeId id = 0; id < graph.dag().size(); ++id) {
    const Vertex& node = graph.dag()[id];
    if (!node.is_task() || node.has_succeeded()) continue;
    std::optional<bool> is_last_of_others;
    record.successes().ForEachOf(graph.task(id).id, [&](const rows::Success& success) {
      const bool is_of_others = record.IsOfOtherSettings(success);
      if (is_last_of_others && (is_of_others || !*is_last_of_others)) return;
      for (const rows::Hashed& product : success.products()) paths.insert(product.name());
      if (!is_last_of_others) is_last_of_others = is_of_others || success.key().empty();
    });
  }
  return paths;
}

bool IsInPendingFolder(Graph& graph, std::string_view path) {
  while (!(path = FolderOf(path)).empty()) {
    const NodeId owner = graph.tree().OwnerOf(std::string(path)).value_or(kNoNode);
    if (owner != kNoNode && !graph.dag()[owner].has_succeeded()) return true;
  }
  return false;
}

// The record gets the version, so that the next run need not read the file.
bool HasWrittenBytes(Project& project, const std::string& path) {
  const Record::File* const file = project.record.FindFile(path);
  if (file == nullptr || file->written == 0) return false;

  const FileVersion now = project.record.folder().PresentVersion(path, file->version);
  if (MarkOf(now.digest) == file->written && now.stamp != file->version.stamp)
    project.versions.Set(path, now, false);
  return project.record.IsWritten(path);
}

// Takes out the paths to which another pipeline of the folder has written the same bytes. This one
// gives up its mark, so the last pipeline that stops returning a file has it as a leftover.
void SpareOtherPipelines(Project& project, std::set<std::string>& paths) {
  namespace fs = std::filesystem;
  const fs::path own = project.record.log().path();
  const auto remotes = [&]() -> const pb::Remotes& { return project.pipeline.remotes; };
  std::error_code error;
  for (fs::directory_iterator next(own.parent_path(), error), end;
       !error && next != end && !paths.empty(); next.increment(error)) {
    const fs::path& path = next->path();
    if (path == own || path.extension() != own.extension() ||
        !project.record.folder().Has(path.stem()))
      continue;
    Record other(path, project.pipeline.folder);
    if (!other.Read(remotes).ok()) continue;
    std::erase_if(paths, [&](const std::string& product) {
      const Record::File* const file = other.FindFile(product);
      if (file == nullptr || file->stage == Record::kSource ||
          file->written != project.record.FindFile(product)->written)
        return false;
      if (!project.record.MayBeOfOtherSettings(product)) project.record.DropMark(product);
      return true;
    });
  }
}

}  // namespace

Leftovers FindLeftovers(Project& project) {
  Graph& graph = project.graph;
  FileTree& tree = graph.tree();
  Leftovers found{{}, {}, tree.omitted()};
  std::set<std::string> old;
  for (const auto& [path, file] : project.record.files()) {
    if (file.stage == Record::kSource || (file.is_claimed && found.others.empty()) ||
        path.ends_with('/'))
      continue;
    if (found.others.contains(path) ||
        (!file.is_claimed && file.stage >= 0 && file.kind != rows::File::LOG))
      old.insert(path);
  }
  const auto pending = old.empty() ? std::unordered_set<std::string>() : PendingProducts(project);
  std::set<std::string> products;
  for (const std::string& path : old) {
    const Record::File& file = *project.record.FindFile(path);
    if (tree.OwnerOf(path)) continue;
    const bool may_return = pending.contains(path) ||
                            (file.stage >= 0 && !graph.IsComplete(file.stage)) ||
                            IsInPendingFolder(graph, path);
    if ((may_return && !found.others.contains(path)) || !HasWrittenBytes(project, path)) continue;
    found.others.erase(path);
    if (!may_return && !file.is_claimed && file.kind != rows::File::LOG) products.insert(path);
  }
  // A product has a row for its own name, and one for that behind links.
  for (const std::string& path : pending) {
    if (const auto real = tree.folders().RealPath(path)) products.erase(*real);
  }
  for (const std::string& path : products) {
    found.others.erase(tree.folders().RealPath(path).value_or(path));
    project.record.Disclaim(path);
  }
  SpareOtherPipelines(project, products);
  std::set<std::string> real_paths;
  for (const std::string& path : products) {
    const std::string real = tree.folders().RealPath(path).value_or(path);
    const bool has_other = project.record.MayBeOfOtherSettings(path);
    if (real_paths.insert(real).second)
      (has_other ? found.of_other_settings : found.products).push_back(path);
  }
  std::erase_if(found.others, [&](const auto& other) {
    const bool is_of_other_copy = project.record.folder().IsRemote(other.first) &&
                                  project.record.MayBeOfOtherSettings(other.first) &&
                                  project.record.FindFile(other.first)->written == 0;
    return is_of_other_copy || tree.OwnerOf(other.first) ||
           !S_ISREG(project.record.folder().StampOf(other.first).mode);
  });
  return found;
}

}  // namespace fanmill::pipeline
