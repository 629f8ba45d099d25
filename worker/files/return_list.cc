#include "worker/files/return_list.h"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <map>
#include <optional>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/transfer/parcel.h"

namespace fanmill {
namespace {

constexpr char kLeaveItOut[] = "; leave it out with --return-exclude";

// Returns true if the map has the path, or one below it.
bool HasPathWithin(const auto& by_path, const std::string& path) {
  const auto below = by_path.lower_bound(path + "/");
  return by_path.contains(path) || (below != by_path.end() && IsWithin(below->first, path));
}

// Returns 0, or -1 with errno.
int CopyToNewFile(const char* from, const char* to) noexcept {
  std::error_code error;
  std::filesystem::copy_file(from, to, error);
  errno = error.value();
  return error ? -1 : 0;
}

class ReturnList {
 public:
  ReturnList(const EndedFolder& folder, Returned& returned)
      : folder_(folder), returned_(returned) {}

  absl::Status Require(const PathPattern& pattern) const {
    const std::string literal = pattern.Literal();
    if (pattern.has_wildcard() || literal.empty() || Find(literal) != nullptr)
      return absl::OkStatus();
    return CannotReturn(literal, "the task has not written it");
  }

  // A sent file that has not changed returns only if a pattern without wildcards names it.
  void Choose(const ReturnPatterns& patterns, const PathPattern& pattern) {
    const std::string literal = pattern.Literal();
    for (auto file = std::ranges::lower_bound(folder_.found, literal, {}, &FoundFile::path);
         file != folder_.found.end() && file->path.starts_with(literal); ++file) {
      const bool is_named = !pattern.has_wildcard() && file->path == literal;
      if (!is_named && (IsUntouched(*file) ||
                        !patterns.Selects(pattern, file->path, S_ISDIR(file->stamp.mode)) ||
                        (IsAsSent(*file) && !HasNewTimeOrMode(*file))))
        continue;
      chosen_[file->path] = std::max(chosen_[file->path], literal.size());
    }
  }

  absl::Status TakeAll() {
    const auto folders = static_cast<size_t>(std::ranges::count_if(
        chosen_, [this](const auto& each) { return S_ISDIR(Find(each.first)->stamp.mode); }));
    if (std::max(folders, chosen_.size() - folders) > kFilesPerListMax) {
      return CannotReturn(chosen_.rbegin()->first,
                          absl::StrCat("a task returns at most ", kFilesPerListMax,
                                       " files; pack them into an archive"));
    }
    absl::Status all;
    for (const auto& [path, named_bytes] : chosen_) {
      pb::FileEntry entry;
      entry.set_path(path);
      entry.set_named_bytes(static_cast<uint32_t>(named_bytes));
      const FoundFile& file = *Find(path);
      auto& list = *(S_ISDIR(file.stamp.mode) ? returned_.list.mutable_folders()
                                              : returned_.list.mutable_files());
      const absl::Status taken = Take(file, entry);
      if (taken.ok()) list.Add(std::move(entry));
      if (!folder_.is_lenient || !absl::IsInvalidArgument(taken)) all.Update(taken);
    }
    for (const pb::FileEntry& file : returned_.list.files()) folder_.copies.erase(file.path());
    return all;
  }

 private:
  absl::Status Take(const FoundFile& file, pb::FileEntry& entry) {
    if (!IsCleanPath(file.path)) return CannotReturn(file.path, "its path is too long");
    if (S_ISDIR(file.stamp.mode)) {
      entry.set_modified_ns(file.stamp.modified_ns);
      entry.set_mode(ChosenMode(file.stamp.mode, folder_.default_mode));
      return absl::OkStatus();
    }
    if (const SentCopy* copy = CopyOf(file); copy != nullptr && !copy->entry.is_link()) {
      *entry.mutable_sent() = copy->entry.content();
      if (copy->entry.has_object())
        entry.mutable_object()->set_sent_time_s(copy->entry.object().time_s());
    }
    if (S_ISLNK(file.stamp.mode)) return TakeLink(file, entry);
    if (S_ISREG(file.stamp.mode)) return TakeFile(file, entry);
    return CannotReturn(file.path, absl::StrCat("it is a device, a FIFO or a socket", kLeaveItOut));
  }

  absl::Status TakeLink(const FoundFile& file, pb::FileEntry& entry) {
    namespace fs = std::filesystem;
    std::error_code error;
    const fs::path whole = WholePath(file);
    fs::path target = fs::read_symlink(whole, error);
    if (!PathBehindLink(file.path, target.native())) {  // It may be an absolute path to the inside.
      target = fs::relative(whole.parent_path() / target, whole.parent_path(), error);
    }
    const std::optional<std::string> path = PathBehindLink(file.path, target.native());
    if (!path.has_value()) {
      return CannotReturn(file.path,
                          absl::StrCat("it is a link that leaves the task's folder", kLeaveItOut));
    }
    // A link alone would lose the work behind it.
    if (const FoundFile* behind = Find(*path);
        behind != nullptr && !HasPathWithin(chosen_, *path) && !IsAsSent(*behind)) {
      if (S_ISREG(behind->stamp.mode)) return TakeFile(*behind, entry);
      return CannotReturn(file.path, absl::StrCat("it is a link to ", PathText(*path),
                                                  "; name that in --return too"));
    }
    entry.set_is_link(true);
    entry.mutable_content()->set_name(target.native());
    return absl::OkStatus();
  }

  absl::Status TakeFile(const FoundFile& file, pb::FileEntry& entry) {
    const std::string from = WholePath(file);
    const std::string to = returned_.PathOf(returned_.list.files_size());
    if ((file.stamp.mode & S_IRUSR) == 0) chmod(from.c_str(), file.stamp.mode | S_IRUSR);
    if (IsAsSent(file)) *entry.mutable_content() = entry.sent();
    struct stat status = {};
    const auto take = file.is_in_use ? CopyToNewFile : file.path == entry.path() ? rename : link;
    if (stat(from.c_str(), &status) != 0 || take(from.c_str(), to.c_str()) != 0)
      return returned_.root.Error(errno);
    // A background process may have replaced it, and the upload would follow a link.
    if (!S_ISREG(Stamp::OfName(AT_FDCWD, to.c_str()).mode)) {
      RemoveTree(to);
      return CannotReturn(file.path, "a process has replaced it after the task's end");
    }
    DescribeFile(status, entry);
    entry.mutable_content()->set_size(file.is_in_use ? Stamp::Of(to).size : file.stamp.size);
    const SentCopy* const copy = CopyOf(file);
    const bool has_sent_mode = copy != nullptr && copy->stamp.mode == status.st_mode;
    entry.set_mode(has_sent_mode ? copy->entry.mode()
                                 : ChosenMode(status.st_mode, folder_.task_mode));
    return absl::OkStatus();
  }

  // Returns 0 for a public mode that only a umask has chosen, so the user's applies.
  static mode_t ChosenMode(mode_t mode, mode_t default_mode) {
    if ((mode & ACCESSPERMS) == 0) return S_IRUSR;  // It has to stay private.
    const mode_t usual = default_mode & ((mode & S_IXUSR) != 0 ? 0777 : 0666);
    return (mode & ACCESSPERMS) == usual && (mode & S_IROTH) != 0 ? 0 : mode & ACCESSPERMS;
  }

  // This check is cheaper than a match, and settles most files.
  bool IsUntouched(const FoundFile& file) const {
    const SentCopy* const copy = CopyOf(file);
    return copy != nullptr && copy->IsProvenBy(file.stamp);
  }

  // The time of an empty file is all that it records, as in a stamp of make. A sent folder is
  // writable at first, so only the task can have made it read-only.
  bool HasNewTimeOrMode(const FoundFile& file) const {
    if (S_ISDIR(file.stamp.mode)) return (file.stamp.mode & S_IWUSR) == 0;
    const SentCopy* const copy = CopyOf(file);
    return copy != nullptr && file.stamp.size == 0 &&
           file.stamp.modified_ns != copy->stamp.modified_ns;
  }

  bool IsAsSent(const FoundFile& file) const {
    const SentCopy* const copy = CopyOf(file);
    if (copy != nullptr) return copy->HasSentBytes(WholePath(file), file.stamp);
    return S_ISDIR(file.stamp.mode) && HasPathWithin(folder_.copies, file.path);
  }

  const SentCopy* CopyOf(const FoundFile& file) const {
    const auto copy = folder_.copies.find(file.path);
    return copy == folder_.copies.end() || copy->second.entry.is_folder() ? nullptr : &copy->second;
  }

  const FoundFile* Find(const std::string& path) const {
    const auto file = std::ranges::lower_bound(folder_.found, path, {}, &FoundFile::path);
    return file != folder_.found.end() && file->path == path ? &*file : nullptr;
  }

  std::string WholePath(const FoundFile& file) const { return JoinPath(folder_.path, file.path); }

  const EndedFolder& folder_;
  Returned& returned_;
  std::map<std::string, size_t> chosen_;  // with the length of the start that a pattern names
};

}  // namespace

absl::Status TakeReturned(const EndedFolder& folder, const ReturnPatterns& patterns,
                          bool has_succeeded, Returned& returned) {
  ReturnList list(folder, returned);
  absl::Status taken;
  for (const PathPattern& pattern : patterns.after_success) {
    if (has_succeeded) taken.Update(list.Require(pattern));
  }
  const bool is_ok = has_succeeded && taken.ok();
  for (const PathPattern& pattern : is_ok ? patterns.after_success : patterns.after_failure) {
    list.Choose(patterns, pattern);
  }
  taken.Update(list.TakeAll());
  return taken;
}

bool IsUnchangedCopy(SentCopy& copy, const std::string& path, const Stamp& now) {
  if (copy.entry.is_folder()) return false;
  if (copy.entry.is_link()) return copy.HasSentBytes(path, now);
  if (copy.stamp.mode == 0) return true;  // It is a read-only link to the cache.
  if (now.size != copy.stamp.size) return false;
  if (now != copy.stamp) copy.HashFromSource();  // Only its time may be new.
  return copy.HasSentBytes(path, now);
}

// Skips hidden files, caches, and the files that the user has chosen to leave behind.
std::string FirstLikelyResult(const EndedFolder& folder, const ReturnPatterns& patterns,
                              std::span<const PathPattern> checkpoints) {
  std::string first;
  for (const FoundFile& file : folder.found) {
    if (!S_ISREG(file.stamp.mode) || file.is_in_use) continue;
    const auto copy = folder.copies.find(file.path);
    if (copy != folder.copies.end() && file.stamp == copy->second.stamp) continue;
    // The task has written a sent product again, with the same bytes.
    if (copy != folder.copies.end() && AnyMatches(patterns.after_success, file.path)) return "";
    if (!first.empty() || file.stamp.size == 0 ||
        ("/" + file.path).find("/.") != std::string::npos || file.path.ends_with(".pyc") ||
        AnyMatches(patterns.excluded, file.path) || AnyMatches(patterns.after_failure, file.path) ||
        AnyMatches(checkpoints, file.path))
      continue;
    if (copy == folder.copies.end() ||
        !IsUnchangedCopy(copy->second, JoinPath(folder.path, file.path), file.stamp))
      first = file.path;
  }
  return first;
}

bool AnyMatches(std::span<const PathPattern> patterns, const std::string& path) {
  return std::ranges::any_of(patterns, [&path](const PathPattern& pattern) {
    return pattern.Matches(path) != PathPattern::Match::kNo;
  });
}

absl::Status CannotReturn(const std::string& path, const std::string& why) {
  return absl::InvalidArgumentError(absl::StrCat("cannot return ", PathText(path), ": ", why));
}

}  // namespace fanmill
