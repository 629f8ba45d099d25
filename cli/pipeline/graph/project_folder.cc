#include "cli/pipeline/graph/project_folder.h"

#include "absl/strings/str_cat.h"
#include "cli/base/remote.h"
#include "lib/files/paths.h"

namespace fanmill::pipeline {

void ProjectFolder::SetRemotes(const pb::Remotes& remotes) {
  if (!remotes.folders().empty()) index_ = &cli::IndexOfObjects(remotes);
}

bool ProjectFolder::IsAboveRemote(std::string_view path) const {
  const auto is_below = [path](const RemoteFolder& folder) {
    return IsWithin(folder.path(), path);
  };
  return has_remote() && std::any_of(index_->store().remotes().folders().begin(),
                                     index_->store().remotes().folders().end(), is_below);
}

absl::Status ProjectFolder::fault() const {
  if (!has_remote()) return absl::OkStatus();
  const std::lock_guard lock(fault_->mutex);
  return fault_->status;
}

Stamp ProjectFolder::StampOf(const std::string& path) const {
  if (!IsRemote(path)) return Stamp::Of(PathIn(path_, path));
  const ObjectIndex::Entry entry = Find(path);
  if (entry.kind == ObjectIndex::Entry::Kind::kFile && !path.ends_with('/'))
    return StampOfObject(path, entry.size, entry.time_s);
  Stamp stamp;
  if (entry.kind == ObjectIndex::Entry::Kind::kFolder) stamp.mode = S_IFDIR;
  return stamp;
}

Stamp ProjectFolder::OwnStampOf(const std::string& path) const {
  return IsRemote(path) ? StampOf(path) : Stamp::OfName(AT_FDCWD, PathIn(path_, path).c_str());
}

absl::StatusOr<FileVersion> ProjectFolder::ReadVersion(const std::string& path) const {
  if (!IsRemote(path)) return pipeline::ReadVersion(PathIn(path_, path));
  const Stamp stamp = StampOf(path);
  const absl::Status usable =
      S_ISREG(stamp.mode) ? Find(path).fault : absl::NotFoundError("there is no such object");
  if (!usable.ok())
    return absl::InvalidArgumentError(
        absl::StrCat("cannot read ", PathText(path), ": ", usable.message()));
  return FileVersion{
      stamp,
      Digest::Of({"object", absl::StrCat(stamp.inode, " ", stamp.size, " ", stamp.changed_s)})};
}

FileVersion ProjectFolder::PresentVersion(const std::string& path, const FileVersion& known) const {
  if (StampOf(path) == known.stamp && !known.stamp.is_young) return known;
  return ReadVersion(path).value_or(FileVersion());
}

bool ProjectFolder::HasVersion(const std::string& path, const FileVersion& version) const {
  return IsRemote(path) ? StampOf(path) == version.stamp
                        : pipeline::HasVersion(PathIn(path_, path), version);
}

absl::Status ProjectFolder::ListProduct(const std::string& path, FileSet& files) const {
  if (!IsRemote(path)) return pipeline::ListProduct(path_, path, files);
  for (std::vector<std::string> rest = {path}; !rest.empty();) {
    const std::string next = std::move(rest.back());
    rest.pop_back();
    files.push_back({S_ISDIR(StampOf(next).mode) ? next + "/" : next});
    if (!files.back().is_folder()) continue;
    const auto names = NamesIn(next);
    if (!names.ok()) return names.status();
    for (const std::string& name : *names) rest.push_back(JoinPath(next, name));
  }
  return fault();
}

void ProjectFolder::Foresee(std::span<const std::string> patterns, ObjectIndex::Reach reach) const {
  if (has_remote() && !patterns.empty())
    Ask([&] { return index_->Foresee(patterns, reach, cli::WatchRemoteWork); }).IgnoreError();
}

void ProjectFolder::Refresh() const {
  if (has_remote()) Ask([&] { return index_->Refresh(cli::WatchRemoteWork); }).IgnoreError();
}

ObjectIndex::Entry ProjectFolder::Find(const std::string& path) const {
  absl::StatusOr<ObjectIndex::Entry> entry;
  const std::string name = path.substr(0, path.find_last_not_of('/') + 1);
  const absl::Status asked =
      Ask([&] { return (entry = index_->Find(name, cli::WatchRemoteWork)).status(); });
  return entry.value_or(ObjectIndex::Entry{.fault = asked});
}

absl::StatusOr<std::vector<std::string>> ProjectFolder::NamesIn(const std::string& folder) const {
  absl::StatusOr<std::vector<std::string>> names;
  const absl::Status asked =
      Ask([&] { return (names = index_->NamesIn(folder, cli::WatchRemoteWork)).status(); });
  return asked.ok() ? std::move(names) : asked;
}

Stamp ProjectFolder::StampOfObject(const std::string& path, uint64_t size, int64_t time_s) const {
  Stamp stamp;
  stamp.inode = MarkOf(Digest::Of({UrlOf(*RemoteFolderOf(index_->store().remotes(), path), path)}));
  stamp.size = size;
  stamp.changed_s = time_s;
  stamp.mode = S_IFREG;
  return stamp;
}

// For a driver, kUnavailable would mean that the cluster is silent.
absl::Status ProjectFolder::Ask(absl::FunctionRef<absl::Status()> request) const {
  if (absl::Status earlier = fault(); !earlier.ok()) return earlier;
  absl::Status status = request();
  if (status.ok() || absl::IsInvalidArgument(status)) return status;
  const std::lock_guard lock(fault_->mutex);
  fault_->status.Update(absl::IsUnavailable(status) ? absl::PermissionDeniedError(status.message())
                                                    : cli::AsWrongUsage(status));
  return fault_->status;
}

}  // namespace fanmill::pipeline
