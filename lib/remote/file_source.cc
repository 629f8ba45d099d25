#include "lib/remote/file_source.h"

#include <dirent.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <memory>
#include <system_error>

#include "lib/core/status_macros.h"
#include "lib/files/paths.h"
#include "lib/os/process.h"
#include "lib/os/stamp.h"

namespace fanmill {
namespace {

absl::Status ErrorUnlessMissing(int error) {
  if (error == 0 || error == ENOENT || error == ENOTDIR) return absl::OkStatus();
  return absl::InvalidArgumentError(ErrorText(error));
}

}  // namespace

bool FileSource::IsAboveRemote(std::string_view path) const {
  if (index_ == nullptr || IsRemote(path)) return false;
  const auto& folders = index_->store().remotes().folders();
  return std::any_of(folders.begin(), folders.end(),
                     [path](const RemoteFolder& folder) { return IsWithin(folder.path(), path); });
}

bool FileSource::LeadsBack(const std::string& link) const {
  std::error_code error;
  const std::string target = std::filesystem::canonical(OnDisk(link), error);
  std::string_view folder = link;
  do {
    folder = FolderOf(folder);
    const std::string real =
        std::filesystem::canonical(OnDisk(folder.empty() ? "." : std::string(folder)), error);
    if (!error && (target == "/" || IsWithin(real, target))) return true;
  } while (!FolderOf(folder).empty());
  return false;
}

absl::StatusOr<PathFacts> FileSource::Stat(const std::string& path, bool is_link) const {
  using enum PathFacts::Kind;
  if (IsRemote(path)) return index_->Find(path.substr(0, path.find_last_not_of('/') + 1), watch_);
  const std::string whole = OnDisk(path);
  struct stat status = {};
  bool exists = is_link || lstat(whole.c_str(), &status) == 0;
  PathFacts facts = {.is_link = is_link || S_ISLNK(status.st_mode)};
  if (facts.is_link) exists = stat(whole.c_str(), &status) == 0;
  if (exists) {
    facts.kind = S_ISDIR(status.st_mode) ? kFolder : S_ISREG(status.st_mode) ? kFile : kOther;
    facts.size = static_cast<uint64_t>(status.st_size);
  } else {
    facts.fault = ErrorUnlessMissing(errno);
    facts.kind = facts.is_link || !facts.fault.ok() ? kOther : kMissing;
  }
  return facts;
}

absl::StatusOr<std::vector<ListedName>> FileSource::Names(const std::string& folder) const {
  if (!IsRemote(folder)) return NamesOnDisk(folder);
  std::vector<ListedName> names;
  ASSIGN_OR_RETURN(const PathFacts facts, Stat(folder));
  if (facts.kind == PathFacts::Kind::kFile) return names;
  ASSIGN_OR_RETURN(std::vector<std::string> keys, index_->NamesIn(folder, watch_));
  names.reserve(keys.size());
  for (std::string& key : keys) names.push_back({std::move(key)});
  return names;
}

absl::StatusOr<std::vector<ListedName>> FileSource::NamesOnDisk(const std::string& folder) const {
  const bool is_above_remote = IsAboveRemote(folder);
  const std::string whole = OnDisk(folder);
  const std::unique_ptr<DIR, int (*)(DIR*)> listing(opendir(whole.c_str()), closedir);
  std::vector<ListedName> names;
  while (listing != nullptr) {
    errno = 0;
    const dirent* const next = readdir(listing.get());
    if (next == nullptr) break;
    const std::string_view name = next->d_name;
    if (name == "." || name == ".." || (is_above_remote && IsRemote(JoinPath(folder, name))))
      continue;
    const mode_t mode = next->d_type == DT_UNKNOWN
                            ? Stamp::OfName(dirfd(listing.get()), next->d_name).mode
                            : static_cast<mode_t>(DTTOIF(next->d_type));
    names.push_back(
        {.name = std::string(name), .is_regular = S_ISREG(mode), .is_link = S_ISLNK(mode)});
  }
  RETURN_IF_ERROR(ErrorUnlessMissing(errno));
  return names;
}

std::string FileSource::OnDisk(const std::string& path) const {
  return path.starts_with('/') || directory_.empty() ? path : directory_ + "/" + path;
}

}  // namespace fanmill
