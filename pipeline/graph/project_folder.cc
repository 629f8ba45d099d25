#include "pipeline/graph/project_folder.h"

#include "absl/strings/str_cat.h"
#include "batch/options/remote.h"
#include "lib/core/status_macros.h"
#include "lib/files/paths.h"
#include "lib/transfer/listing.h"

namespace fanmill::pipeline {

uint64_t InodeOfObject(const RemoteFolder& folder, const std::string& path) {
  return MarkOf(Digest::Of({UrlOf(folder, path)}));
}

void ProjectFolder::SetRemotes(const pb::Remotes& remotes) {
  if (remotes.folders().empty()) return;
  index_ = &cli::IndexOfObjects(remotes);
  source_ = FileSource(path_, index_, cli::WatchRemoteWork);
}

absl::Status ProjectFolder::fault() const {
  if (!has_remote()) return absl::OkStatus();
  const std::lock_guard lock(fault_->mutex);
  return fault_->status;
}

absl::StatusOr<PathFacts> ProjectFolder::Stat(const std::string& path) const {
  if (!IsRemote(path)) return source_.Stat(path);
  absl::StatusOr<PathFacts> facts;
  RETURN_IF_ERROR(Ask([&] { return (facts = source_.Stat(path)).status(); }));
  return facts;
}

absl::StatusOr<std::vector<ListedName>> ProjectFolder::Names(const std::string& folder) const {
  if (!IsRemote(folder)) return source_.Names(folder);
  absl::StatusOr<std::vector<ListedName>> names;
  RETURN_IF_ERROR(Ask([&] { return (names = source_.Names(folder)).status(); }));
  return names;
}

Stamp ProjectFolder::StampOf(const std::string& path) const {
  if (!IsRemote(path)) return Stamp::Of(PathIn(path_, path));
  const PathFacts entry = Stat(path).value_or(PathFacts());
  if (entry.kind == PathFacts::Kind::kFile && !path.ends_with('/'))
    return StampOfObject(path, entry.size, entry.time_s);
  Stamp stamp;
  if (entry.kind == PathFacts::Kind::kFolder) stamp.mode = S_IFDIR;
  return stamp;
}

Stamp ProjectFolder::OwnStampOf(const std::string& path) const {
  return IsRemote(path) ? StampOf(path) : Stamp::OfName(AT_FDCWD, PathIn(path_, path).c_str());
}

absl::StatusOr<FileVersion> ProjectFolder::ReadVersion(const std::string& path) const {
  if (!IsRemote(path)) return pipeline::ReadVersion(PathIn(path_, path));
  const Stamp stamp = StampOf(path);
  const absl::Status usable = S_ISREG(stamp.mode) ? Stat(path).value_or(PathFacts()).fault
                                                  : absl::NotFoundError("there is no such object");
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
  using Kind = PathFacts::Kind;
  for (std::vector<std::string> rest = {path}; !rest.empty();) {
    const std::string next = std::move(rest.back());
    rest.pop_back();
    ASSIGN_OR_RETURN(const PathFacts facts, Stat(next));
    const std::string link =
        facts.is_link && facts.kind != Kind::kFile ? LinkTargetAt(PathIn(path_, next)) : "";
    if (!link.empty() && !PathBehindLink(next, link)) {
      return absl::InvalidArgumentError(PathText(next) +
                                        " is a link to a folder, or a broken one, so its target "
                                        "must be relative and lie in the pipeline's folder");
    }
    files.push_back({facts.kind == Kind::kFolder && link.empty() ? next + "/" : next, {}, link});
    if (!files.back().is_folder()) continue;
    const auto children = Names(next);
    if (absl::IsInvalidArgument(children.status()))
      return absl::InvalidArgumentError(
          absl::StrCat("cannot read ", PathText(next), ": ", children.status().message()));
    RETURN_IF_ERROR(children.status());
    for (const ListedName& child : *children) rest.push_back(JoinPath(next, child.name));
  }
  return absl::OkStatus();
}

void ProjectFolder::Foresee(std::span<const std::string> patterns, ObjectIndex::Reach reach) const {
  if (has_remote() && !patterns.empty())
    Ask([&] { return index_->Foresee(patterns, reach, cli::WatchRemoteWork); }).IgnoreError();
}

void ProjectFolder::Refresh() const {
  if (has_remote()) Ask([&] { return index_->Refresh(cli::WatchRemoteWork); }).IgnoreError();
}

Stamp ProjectFolder::StampOfObject(const std::string& path, uint64_t size, int64_t time_s) const {
  Stamp stamp;
  stamp.inode = InodeOfObject(*RemoteOf(path), path);
  stamp.size = size;
  stamp.changed_s = time_s;
  stamp.mode = S_IFREG;
  return stamp;
}

absl::Status ProjectFolder::Ask(absl::FunctionRef<absl::Status()> request) const {
  if (absl::Status earlier = fault(); !earlier.ok()) return earlier;
  absl::Status status = request();
  if (status.ok() || absl::IsInvalidArgument(status)) return status;
  const std::lock_guard lock(fault_->mutex);
  fault_->status.Update(status);
  return fault_->status;
}

}  // namespace fanmill::pipeline
