#include "lib/transfer/listing.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <map>
#include <optional>
#include <set>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/files/paths.h"
#include "lib/os/process.h"
#include "lib/transfer/parcel.h"

namespace fanmill {
namespace {

absl::Status CannotSend(const std::string& path, const std::string& why) {
  return absl::InvalidArgumentError(
      absl::StrCat("cannot send ", PathText(path.empty() ? "." : path), ": ", why));
}

class FileLister {
 public:
  explicit FileLister(const pb::Spec& spec) : root_(spec.cwd()) {
    for (const std::string& glob : spec.files().excluded()) {
      excluded_.push_back(PathPattern::OfExclude(glob));
    }
    for (const std::string& word : spec.files().returned()) {
      // A value is unknown here, and `{}.out` returns no sent folder.
      const size_t end = word.find_first_of("*?[{");
      if (end == 0 && word.find('/') == std::string::npos && word != "{}" && word.back() != '*')
        continue;
      returned_starts_.push_back(CleanPath(word.substr(0, end)).value_or(""));
    }
  }

  absl::Status Add(const std::string& path) {
    const std::string whole = JoinPath(root_, path);
    struct stat status = {};
    if (stat(whole.c_str(), &status) != 0 || access(whole.c_str(), R_OK) != 0) {
      return Unreadable(path, errno);
    }
    if (S_ISDIR(status.st_mode)) return AddFolder(path, status);
    if (!S_ISREG(status.st_mode)) {
      return CannotSend(path, absl::StrCat("it is a device, a FIFO or a socket", ExcludeCure()));
    }
    if (static_cast<uint64_t>(status.st_size) > kFileBytesMax) {
      return CannotSend(path, "it is larger than the limit of 1 TiB");
    }
    pb::FileEntry entry;
    entry.mutable_content()->set_size(static_cast<uint64_t>(status.st_size));
    DescribeFile(status, entry);
    return Keep(path, std::move(entry));
  }

  pb::FileList Take() {
    pb::FileList list;
    for (const std::string& path : linked_folders_) KeepLinkIfTargetIsSent(path);
    for (auto& [path, entry] : entries_) *list.add_files() = std::move(entry);
    for (auto& [path, folder] : folders_) {
      folder.set_path(path);
      *list.add_folders() = std::move(folder);
    }
    return list;
  }

 private:
  // An earlier run may have returned a link such as `latest`. If the task got a folder in its
  // place, the task could not replace the link. R185
  void KeepLinkIfTargetIsSent(const std::string& path) {
    const std::string text = LinkTargetAt(JoinPath(root_, path));
    const std::optional<std::string> target = PathBehindLink(path, text);
    if (!target || !listed_folders_.contains(*target) || folders_.size() == kFilesPerListMax)
      return;
    for (std::string_view above = FolderOf(path); !above.empty(); above = FolderOf(above)) {
      if (linked_folders_.contains(above)) return;
    }
    folders_[path].set_is_link(true);
    folders_[path].mutable_content()->set_name(text);
  }

  absl::Status Unreadable(const std::string& path, int error) const {
    std::string why = ErrorText(error);
    std::error_code ignored;
    if (error == ENOENT && std::filesystem::is_symlink(JoinPath(root_, path), ignored)) {
      why = "it is a link to a missing file";
    } else if (error == ENOENT && above_.empty() && path.find_first_of("*?") != std::string::npos) {
      why += "; --send takes no wildcards, so name the folder, or repeat the option";
    }
    return CannotSend(path, why + ExcludeCure());
  }

  // --exclude applies only inside a folder.
  const char* ExcludeCure() const { return above_.empty() ? "" : "; leave it out with --exclude"; }

  absl::Status AddFolder(const std::string& path, const struct stat& status) {
    const std::pair folder(status.st_dev, status.st_ino);
    if (std::ranges::find(above_, folder) != above_.end()) {
      return CannotSend(path, "it links to a folder that contains it; leave it out with --exclude");
    }
    std::vector<std::string> paths;
    std::error_code error;
    for (std::filesystem::directory_iterator next(JoinPath(root_, path), error), end;
         !error && next != end; next.increment(error)) {
      const std::string name = next->path().filename();
      if (kSendRules.leaves_out(name)) continue;
      std::string below = JoinPath(path, name);
      std::error_code unknown;  // A link whose folder is missing here stays excluded.
      const bool is_folder = next->is_directory(unknown) || unknown;
      if (!AnyExcludes(excluded_, below, is_folder)) paths.push_back(std::move(below));
    }
    if (error) return Unreadable(path, error.value());
    if ((status.st_mode & S_IROTH) == 0 && !path.empty() && folders_.size() < kFilesPerListMax) {
      folders_[path].set_mode(status.st_mode & ACCESSPERMS);
    }
    listed_folders_.insert(path);
    const auto may_return = [&](const std::string& start) { return path.starts_with(start); };
    if (!path.empty() && std::ranges::any_of(returned_starts_, may_return) &&
        std::filesystem::is_symlink(JoinPath(root_, path), error)) {
      linked_folders_.insert(path);
    }
    if (paths.empty() && !path.empty()) {
      pb::FileEntry entry;
      entry.set_is_folder(true);
      return Keep(path, std::move(entry));
    }
    above_.push_back(folder);
    for (const std::string& below : paths) {
      if (absl::Status added = Add(below); !added.ok()) return added;
    }
    above_.pop_back();
    return absl::OkStatus();
  }

  absl::Status Keep(const std::string& path, pb::FileEntry entry) {
    if (absl::Status clean = CleanPath(path).status(); !clean.ok()) return clean;
    entry.set_path(path);
    entries_.insert_or_assign(path, std::move(entry));
    if (entries_.size() <= kFilesPerListMax) return absl::OkStatus();
    return absl::InvalidArgumentError(absl::StrCat(
        "cannot send more than ", kFilesPerListMax, " files (reached at ", PathText(path),
        "); leave some out with --exclude, or pack them into an archive"));
  }

  const std::string root_;
  std::vector<PathPattern> excluded_;
  std::vector<std::pair<dev_t, ino_t>> above_;
  std::map<std::string, pb::FileEntry> entries_;
  std::vector<std::string> returned_starts_;
  std::set<std::string> listed_folders_;
  std::set<std::string, std::less<>> linked_folders_;  // that a task may return
  std::map<std::string, pb::FileEntry> folders_;
};

}  // namespace

absl::StatusOr<pb::FileList> ListFiles(const pb::Spec& spec,
                                       const std::vector<std::string>& paths) {
  FileLister lister(spec);
  for (const std::string& path : paths) {
    const absl::StatusOr<std::string> clean = CleanPath(path);
    if (!clean.ok()) {
      return absl::InvalidArgumentError(absl::StrCat("--send: ", clean.status().message()));
    }
    if (absl::Status added = lister.Add(*clean); !added.ok()) return added;
  }
  return lister.Take();
}

std::string LinkTargetAt(const std::string& path) {
  std::error_code error;
  return std::filesystem::read_symlink(path, error);
}

}  // namespace fanmill
