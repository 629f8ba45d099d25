#include "pipeline/driver/deletion.h"

#include <algorithm>
#include <cerrno>

#include "absl/strings/str_cat.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"
#include "lib/transfer/file_fault.h"
#include "lib/transfer/listing.h"
#include "pipeline/graph/folder_rest.h"

namespace fanmill::pipeline {
namespace {

bool IsInReturnedFolder(const Project& project, const std::string& path) {
  return project.record.StageOfFile(std::string(FolderOf(path)) + "/") != Record::kSource;
}

}  // namespace

absl::StatusOr<bool> DeleteProduct(Project& project, const std::string& path,
                                   const std::string& top) {
  const std::string whole = PathIn(project.pipeline.folder, path);
  if (!project.record.IsWritten(path)) return false;
  if (project.record.folder().IsRemote(
          path)) {  // Its mark stays, because no later object has its version.
    project.deleter.Add(path);
    return true;
  }
  int error = unlink(whole.c_str()) == 0 ? 0 : errno;
  if (error == EACCES && IsInReturnedFolder(project, path)) {  // Its task has made it read-only.
    const std::string folder(FolderOf(whole));
    const mode_t mode = Stamp::Of(folder).mode;
    if (chmod(folder.c_str(), mode | S_IWUSR) == 0 && unlink(whole.c_str()) == 0) error = 0;
    chmod(folder.c_str(), mode);
  }
  if (error != 0)
    return FileError(FileFault::kTarget,
                     absl::StrCat("cannot delete ", PathText(path), ": ", ErrorText(error)));
  // A later file with the same bytes is the user's.
  FileTree& tree = project.graph.tree();
  project.record.DropMark(path);
  if (const auto real = tree.folders().RealPath(path)) project.record.DropMark(*real);
  for (std::string folder(FolderOf(path)); !folder.empty() && IsWithin(folder, top);
       folder.resize(FolderOf(folder).size())) {
    const std::optional<NodeId> owner = tree.OwnerOf(folder);
    if ((owner && owner != tree.OwnerOf(path)) ||
        rmdir(PathIn(project.pipeline.folder, folder).c_str()) != 0)
      break;
  }
  return true;
}

void DeleteRestOfFolders(Project& project, NodeId task, const FileSet& products) {
  for (const std::string& path :
       FindRestOfFolders(project.graph, project.record, task, products).own) {
    const Words patterns = ReturnsOf(project.pipeline, project.graph.task(task));
    DeleteProduct(project, path, LiteralAbove(patterns, path))
        .IgnoreError();  // It stays a leftover.
  }
}

void Sweeper::Sweep() {
  for (const std::string& path : project_.temporaries.TakeUnneeded())
    project_.RoundsFor(path) < 2 ? Delete(path) : spared_.push_back(path);
  project_.deleter.Continue();
}

void Sweeper::Finish() {
  Sweep();
  for (const std::string& path : spared_) Delete(path);
  project_.deleter.Finish();
}

// Other tasks may be writing into any folder but a literal one of this task.
void Sweeper::Delete(const std::string& path) {
  // The user's link to another disk has to serve the next run too.
  const std::string link = LinkTargetAt(PathIn(project_.pipeline.folder, path));
  if (keeps_all_ || !project_.record.folder().fault().ok() ||
      (!link.empty() && project_.record.FindFile(path)->written != MarkOfLink(link)))
    return;
  Graph& graph = project_.graph;
  std::string top;
  if (const auto task = graph.tree().OwnerOf(path); task && IsInReturnedFolder(project_, path))
    top = LiteralAbove(ReturnsOf(project_.pipeline, graph.task(*task)), path);
  const absl::StatusOr<bool> is_deleted = DeleteProduct(project_, path, top.empty() ? path : top);
  if (!is_deleted.ok()) cli::Say(std::string(is_deleted.status().message()));
  if (is_deleted.value_or(false))
    project_.versions.SetDeleted(path, project_.record.FindFile(path)->version.digest);
}

}  // namespace fanmill::pipeline
