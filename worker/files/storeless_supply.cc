#include "worker/files/storeless_supply.h"

#include <fcntl.h>

#include <cerrno>
#include <chrono>
#include <filesystem>
#include <set>
#include <system_error>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "lib/core/status_macros.h"
#include "lib/files/paths.h"
#include "lib/os/cleaner.h"

namespace fanmill {
namespace {

constexpr std::chrono::days kLocalCheckpointAgeMax{90};
constexpr char kCheckpointList[] = "list";

std::string CheckpointsIn(const WorkRoot& root) { return root.cache() + "/checkpoints"; }

std::string FolderOfLineage(const WorkRoot& root, const std::string& lineage) {
  return JoinPath(CheckpointsIn(root), absl::BytesToHexString(lineage));
}

void RemoveOldCheckpoints(const WorkRoot& root) {
  const auto oldest = std::filesystem::file_time_type::clock::now() - kLocalCheckpointAgeMax;
  std::error_code error;
  for (std::filesystem::directory_iterator next(CheckpointsIn(root), error), end;
       !error && next != end; next.increment(error)) {
    std::error_code unknown;
    if (next->last_write_time(unknown) < oldest && !unknown) RemoveTree(next->path());
  }
}

}  // namespace

// The name of a content is that of its file in the folder.
absl::StatusOr<std::shared_ptr<const Furnishing>> StorelessSupply::LoadCheckpoint(
    const Errand& errand, const pb::Snapshot& attempt, bool takes_over) {
  const std::string folder = FolderOfLineage(root_, attempt.lineage());
  utimensat(AT_FDCWD, folder.c_str(), nullptr, 0);
  std::call_once(removed_old_, RemoveOldCheckpoints, std::cref(root_));
  const std::string list_path = JoinPath(folder, kCheckpointList);
  if (access(list_path.c_str(), F_OK) != 0) return nullptr;
  const absl::Status damaged = absl::DataLossError(PathText(folder) + " is damaged");
  pb::FileList list;
  if (!list.ParseFromString(SmallFileText(list_path, kFileListBytesMax))) return damaged;
  auto found = std::make_shared<Furnishing>(root_);
  found->folders = list.folders();
  for (const pb::FileEntry& file : list.files()) {
    if (!IsCleanPath(file.path())) return damaged;
    if (file.is_link()) {
      *found->folders.Add() = file;
      continue;
    }
    const std::string path = JoinPath(folder, file.content().name());
    const Stamp stamp = Stamp::Of(path);
    if (stamp.mode == 0 || stamp.size != file.content().size()) return damaged;
    found->sources.push_back({file, Source::Kind::kCached, path, stamp});
  }
  return found;
}

absl::Status StorelessSupply::SaveCheckpoint(const Errand& errand, pb::Snapshot snapshot,
                                             const FileSet& files) {
  RETURN_IF_ERROR(Store(FolderOfLineage(root_, snapshot.lineage()), files));
  if (errand.spec.files().checkpoints().stays_behind()) return absl::OkStatus();
  Returned returned(root_);
  returned.task = snapshot.task();
  returned.number = snapshot.number();
  returned.list = ListOf(files);
  for (int i = 0; i < returned.list.files_size(); ++i) {
    const std::string& copy = files.at(returned.list.files(i).path())->path;
    if (!copy.empty() && link(copy.c_str(), returned.PathOf(i).c_str()) != 0)
      return root_.Error(errno);
  }
  return Return(errand, returned).status();
}

absl::Status StorelessSupply::Store(const std::string& folder, const FileSet& files) {
  for (const std::string& each : {CheckpointsIn(root_), folder}) {
    if (mkdir(each.c_str(), S_IRWXU) != 0 && errno != EEXIST) return root_.Error(errno);
  }
  std::set<std::string> names{kCheckpointList};
  pb::FileList list = ListOf(files);
  for (pb::FileEntry& file : *list.mutable_files()) {
    if (file.is_link()) continue;
    const std::string& path = files.at(file.path())->path;
    const FileDescriptor copy(open(path.c_str(), O_RDONLY | O_CLOEXEC));
    // No other file has this inode while the folder has a link to it.
    const std::string name = absl::StrCat(Stamp::Of(copy.get()).inode);
    if (fdatasync(copy.get()) != 0 ||
        (link(path.c_str(), JoinPath(folder, name).c_str()) != 0 && errno != EEXIST))
      return root_.Error(errno);
    file.mutable_content()->set_name(*names.insert(name).first);
  }
  RETURN_IF_ERROR(ReplaceFile(JoinPath(folder, kCheckpointList), list.SerializeAsString()));
  std::error_code error;
  for (std::filesystem::directory_iterator next(folder, error), end; !error && next != end;
       next.increment(error)) {
    if (!names.contains(next->path().filename())) unlink(next->path().c_str());
  }
  KeepFiles(folder);
  return absl::OkStatus();
}

void StorelessSupply::OnCheckpointsEnd(const pb::Spec&, const std::string& lineage,
                                       const FileSet* last) {
  const std::string folder = FolderOfLineage(root_, lineage);
  if (last == nullptr && unlink(JoinPath(folder, kCheckpointList).c_str()) == 0) RemoveTree(folder);
}

}  // namespace fanmill
