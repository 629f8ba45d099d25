#include "worker/files/scratch_folder.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/statvfs.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <ranges>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/os/process.h"
#include "lib/transfer/partial_file.h"

namespace fanmill {
namespace {

Stamp StampOfName(int folder, const char* name) {
  struct stat status = {};
  return fstatat(folder, name, &status, AT_SYMLINK_NOFOLLOW) == 0 ? Stamp(status) : Stamp();
}

bool GetsLink(const Source& source) {
  return source.kind != Source::Kind::kInEntry && source.stamp.size > kLinkedBytesMin &&
         source.CanBeLinked();
}

// A chmod in one task reaches the cache's entry through the link. Added rights stay, because a task
// in another slot may have added them.
void RestoreRights(const Source& source) {
  if (source.kind != Source::Kind::kCached) return;
  const mode_t mode = Stamp::Of(source.path).mode;
  if ((source.stamp.mode & ~mode) != 0) chmod(source.path.c_str(), mode | source.stamp.mode);
}

absl::Status SourceHasChanged(const Source& source) {
  return absl::AbortedError(absl::StrCat(PathText(source.entry.path()),
                                         " keeps changing while it is being copied for the task"));
}

absl::Status CannotReturn(const std::string& path, const std::string& why) {
  return absl::InvalidArgumentError(absl::StrCat("cannot return ", PathText(path), ": ", why));
}

bool ForbidsPrograms(const std::string& path) {
  struct statvfs disk = {};
  return statvfs(path.c_str(), &disk) == 0 && (disk.f_flag & ST_NOEXEC) != 0;
}

}  // namespace

absl::Status ScratchFolder::Furnish(const std::shared_ptr<const Furnishing>& common,
                                    const Furnishing* own, std::span<const PathPattern> patterns,
                                    const TransferWatch& watch) {
  if (!folder_.path().empty() && access(path().c_str(), F_OK) != 0) Reset();
  if (absl::Status made = folder_.Make(); !made.ok()) return made;
  for (const std::string& folder : {path(), temporary()}) {
    if (mkdir(folder.c_str(), S_IRWXU) != 0 && errno != EEXIST) return Error();
  }
  made_folder_.reset();
  // A tool's folder has had no walk, and the links may lead to sources that have been replaced.
  const auto remove = [this](const std::string& file) {
    if (placed_.erase(file) > 0) unlink(JoinPath(path(), file).c_str());
  };
  for (const std::string& file : std::exchange(own_paths_, {})) remove(file);
  const bool has_new_sources = std::exchange(common_, common) != common;
  for (const Source& source : common->sources) {
    if (has_new_sources && source.stamp.size > kLinkedBytesMin) remove(source.entry.path());
    if (GetsLink(source)) RestoreRights(source);
    if (placed_.contains(source.entry.path())) continue;
    if (absl::Status placed = Place(source, false, watch); !placed.ok()) return placed;
  }
  if (const Source* changed = ChangedLink()) return SourceHasChanged(*changed);
  for (const Source& source : own == nullptr ? std::span<const Source>() : own->sources) {
    remove(source.entry.path());
    own_paths_.push_back(source.entry.path());
    if (absl::Status placed = Place(source, true, watch); !placed.ok()) return placed;
  }
  for (const PathPattern& pattern : patterns) {
    if (absl::Status made = MakeFolder(pattern.Folder()); !made.ok()) return made;
  }
  return absl::OkStatus();
}

// Programs such as gzip refuse both kinds of link, so a command gets links only to large common
// files.
absl::Status ScratchFolder::Place(const Source& source, bool is_own, const TransferWatch& watch) {
  if (absl::Status goes_on = watch({}); !goes_on.ok()) return goes_on;
  const pb::FileEntry& entry = source.entry;
  if (entry.is_folder()) return MakeFolder(entry.path());
  if (absl::Status made = MakeFolder(FolderOf(entry.path())); !made.ok()) return made;
  if (entry.is_executable() && ForbidsPrograms(path())) {
    return absl::UnavailableError(absl::StrCat("cannot send the program ", PathText(entry.path()),
                                               " to ", PathText(folder_.root().cache()),
                                               ", which is mounted with noexec; choose another "
                                               "directory with --cache DIR or $FANMILL_CACHE"));
  }
  const std::string to = JoinPath(path(), entry.path());
  const bool is_link =
      GetsLink(source) && (!is_own || (is_of_tool_ && source.kind == Source::Kind::kCached));
  if (!is_link) {
    absl::Status copied = Copy(source, to, watch);
    if (!copied.ok()) unlink(to.c_str());
    if (!copied.ok()) return copied;
  } else if ((source.kind == Source::Kind::kCached ? link : symlink)(source.path.c_str(),
                                                                     to.c_str()) != 0) {
    return errno == ENOENT ? SourceHasChanged(source) : Error();
  }
  placed_[entry.path()] = {StampOfName(AT_FDCWD, to.c_str()), is_link, is_own};
  return absl::OkStatus();
}

absl::Status ScratchFolder::Copy(const Source& source, const std::string& to,
                                 const TransferWatch& watch) const {
  const mode_t mode = source.entry.is_executable() ? 0777 : 0666;
  const FileDescriptor copy(
      open(to.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, mode));
  if (copy.get() < 0) return Error();
  if (source.kind == Source::Kind::kInEntry) {
    if (!WriteAll(copy.get(), source.entry.content().name())) return Error();
  } else {
    const FileDescriptor from(open(source.path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
    if (from.get() < 0 && errno != ENOENT && errno != EACCES) return Error();
    if (!source.IsUnchanged(Stamp::Of(from.get()))) return SourceHasChanged(source);
    if (!CopyBytes(from.get(), copy.get(), watch)) return errno == ECANCELED ? watch({}) : Error();
    if (!source.IsUnchanged(Stamp::Of(from.get()))) return SourceHasChanged(source);
  }
  return SetModified(copy.get(), source.entry.modified_ns()) ? absl::OkStatus() : Error();
}

absl::Status ScratchFolder::MakeFolder(std::string_view folder) {
  if (folder.empty() || folder == made_folder_) return absl::OkStatus();
  std::error_code error;
  std::filesystem::create_directories(JoinPath(path(), folder), error);
  if (error == std::errc::not_a_directory || error == std::errc::filename_too_long) {
    return absl::InvalidArgumentError(absl::StrCat("cannot create the folder ", PathText(folder),
                                                   ": ", ErrorText(error.value())));
  }
  if (error) return folder_.root().Error(error.value());
  made_folder_ = folder;
  return absl::OkStatus();
}

const Source* ScratchFolder::ChangedLink() const {
  const auto has_changed = [](const Source& source) {
    return GetsLink(source) && !Stamp::Of(source.path).HasDataOf(source.stamp);
  };
  const auto found = std::ranges::find_if(common_->sources, has_changed);
  return found == common_->sources.end() ? nullptr : &*found;
}

absl::Status ScratchFolder::Clear(std::span<const PathPattern> patterns, Returned& returned) {
  RemoveTree(temporary());
  own_paths_.clear();
  std::vector<Found> found;
  if (!Walk("", found)) {
    const std::string why = ErrorText(errno);
    Reset();
    return patterns.empty() ? absl::OkStatus()
                            : CannotReturn(".", "the task's folder is unreadable: " + why);
  }
  std::ranges::sort(found, {}, &Found::path);
  absl::Status taken = Take(found, patterns, returned);
  Restore(found);
  return taken;
}

bool ScratchFolder::Walk(const std::string& folder, std::vector<Found>& found) const {
  const std::string whole = JoinPath(path(), folder);
  const mode_t mode = StampOfName(AT_FDCWD, whole.c_str()).mode;
  if (!S_ISDIR(mode)) return false;
  if ((mode & S_IRWXU) != S_IRWXU) chmod(whole.c_str(), mode | S_IRWXU);
  DIR* const directory = opendir(whole.c_str());
  if (directory == nullptr) return false;
  std::vector<std::string> folders;
  while (const dirent* const entry = readdir(directory)) {
    const std::string_view name = entry->d_name;
    if (name == "." || name == "..") continue;
    Found& file = found.emplace_back(
        Found{JoinPath(folder, name), StampOfName(dirfd(directory), entry->d_name), nullptr});
    if (S_ISDIR(file.stamp.mode)) folders.push_back(file.path);
    const auto placed = placed_.find(file.path);
    if (placed == placed_.end()) continue;
    const Placed& was = placed->second;
    if (was.is_link ? file.stamp.HasDataOf(was.stamp) : file.stamp == was.stamp)
      file.unchanged = &was;
  }
  closedir(directory);
  return std::ranges::all_of(folders, [&](const std::string& below) { return Walk(below, found); });
}

// A sent file that has not changed returns only if a pattern without wildcards names it.
absl::Status ScratchFolder::Take(std::vector<Found>& found, std::span<const PathPattern> patterns,
                                 Returned& returned) const {
  std::vector<bool> is_wanted(found.size());
  for (const PathPattern& pattern : patterns) {
    const std::string literal = pattern.Literal();
    const auto itself = std::ranges::lower_bound(found, literal, {}, &Found::path);
    if (!pattern.has_wildcard() && !literal.empty()) {
      if (itself == found.end() || itself->path != literal) {
        return CannotReturn(literal, "the task has not written it");
      }
      is_wanted[itself - found.begin()] = true;
    }
    for (auto file = itself; file != found.end() && file->path.starts_with(literal); ++file) {
      if (file->unchanged != nullptr || pattern.Matches(file->path) == PathPattern::Match::kNo)
        continue;
      is_wanted[file - found.begin()] = true;
    }
  }
  for (size_t i = 0; i < found.size(); ++i) {
    if (!is_wanted[i] || S_ISDIR(found[i].stamp.mode)) continue;
    if (absl::Status moved = Move(found[i], returned); !moved.ok()) return moved;
  }
  return absl::OkStatus();
}

absl::Status ScratchFolder::Move(Found& file, Returned& returned) const {
  const bool is_our_link = file.unchanged != nullptr && file.unchanged->is_link;
  if (!is_our_link && !S_ISREG(file.stamp.mode)) {
    return CannotReturn(file.path,
                        "it is a link, a device or a FIFO; only files and folders return");
  }
  if (!IsCleanPath(file.path)) return CannotReturn(file.path, "its path is too long");
  if (static_cast<size_t>(returned.list.files_size()) == kFilesPerListMax) {
    return CannotReturn(file.path, absl::StrCat("a task returns at most ", kFilesPerListMax,
                                                " files; pack them into an archive"));
  }
  if (absl::Status made = returned.folder.Make(); !made.ok()) return made;
  const std::string from = JoinPath(path(), file.path);
  const std::string to = returned.PathOf(returned.list.files_size());
  if (is_our_link) {
    std::error_code error;
    if (!std::filesystem::copy_file(from, to, error)) return folder_.root().Error(error.value());
  } else {
    if (rename(from.c_str(), to.c_str()) != 0) return Error();
    if ((file.stamp.mode & S_IRUSR) == 0) chmod(to.c_str(), file.stamp.mode | S_IRUSR);
    file.unchanged = nullptr;
  }
  pb::FileEntry& entry = *returned.list.add_files();
  entry.set_path(file.path);
  entry.set_is_executable(Stamp::Of(to).IsExecutable());
  return absl::OkStatus();
}

// `found` is sorted, so the files of a folder come after it.
void ScratchFolder::Restore(const std::vector<Found>& found) {
  std::unordered_map<std::string, Placed> kept;
  kept.reserve(placed_.size());
  for (const Found& file : found | std::views::reverse) {
    if (file.unchanged != nullptr && !file.unchanged->is_own) {
      kept.insert(placed_.extract(file.path));
    } else if (S_ISDIR(file.stamp.mode)) {
      rmdir(JoinPath(path(), file.path).c_str());  // It stays if it has a common file.
    } else {
      unlink(JoinPath(path(), file.path).c_str());
    }
  }
  placed_ = std::move(kept);
}

void ScratchFolder::Reset() {
  folder_.Remove();
  placed_.clear();
}

absl::Status ScratchFolder::Error() const { return folder_.root().Error(errno); }

}  // namespace fanmill
