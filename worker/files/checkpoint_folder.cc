#include "worker/files/checkpoint_folder.h"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <filesystem>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "lib/core/status_macros.h"
#include "lib/os/process.h"
#include "lib/transfer/partial_file.h"
#include "worker/files/sent_copy.h"

namespace fanmill {

CheckpointFolder::CheckpointFolder(WorkRoot& root, std::string path, ReturnPatterns patterns)
    : root_(root), path_(std::move(path)), patterns_(std::move(patterns)) {
  root_
      .Guard([this] {
        std::error_code error;  // The task reports a folder that it lacks.
        for (const PathPattern& pattern : patterns_.after_success) {
          std::filesystem::create_directories(Whole(pattern.Folder()), error);
        }
        return absl::OkStatus();
      })
      .IgnoreError();
  sent_ = List();
}

absl::Status CheckpointFolder::Restore(const Furnishing* earlier,
                                       const TransferWatch& watch) const {
  if (earlier == nullptr) return absl::OkStatus();
  std::error_code error;
  for (const pb::FileEntry& folder : earlier->folders) {
    if (!folder.is_link()) std::filesystem::create_directories(Whole(folder.path()), error);
  }
  for (const Source& source : earlier->sources) {
    const std::string to = Whole(source.entry.path());
    std::filesystem::create_directories(FolderOf(to), error);
    RemoveTree(to);
    RETURN_IF_ERROR(
        SentCopy{.entry = source.entry, .is_own = true}.Write(source, to, root_, watch));
  }
  // The links come last, so that no file is written through one.
  for (const pb::FileEntry& link : earlier->folders) {
    if (!link.is_link()) continue;
    std::filesystem::create_directories(Whole(std::string(FolderOf(link.path()))), error);
    RemoveTree(Whole(link.path()));
    if (symlink(link.content().name().c_str(), Whole(link.path()).c_str()) != 0)
      return root_.Error(errno);
  }
  return absl::OkStatus();
}

CheckpointFolder::Stamps CheckpointFolder::List() const {
  Stamps found;
  root_
      .Guard([&] {
        for (const PathPattern& pattern : patterns_.after_success)
          Walk(pattern, pattern.Literal(), found);
        return absl::OkStatus();
      })
      .IgnoreError();
  std::erase_if(found, [this](const auto& file) {
    const auto sent = sent_.find(file.first);
    return sent != sent_.end() &&
           (S_ISDIR(file.second.mode) || file.second.HasDataOf(sent->second));
  });
  return found;
}

void CheckpointFolder::Walk(const PathPattern& pattern, const std::string& path,
                            Stamps& found) const {
  const Stamp stamp = Stamp::OfName(AT_FDCWD, Whole(path).c_str());
  const bool is_folder = S_ISDIR(stamp.mode);
  if (!is_folder && !S_ISREG(stamp.mode) && !S_ISLNK(stamp.mode)) return;
  if (IsCleanPath(path) && patterns_.Selects(pattern, path, is_folder)) found.emplace(path, stamp);
  if (!is_folder) return;
  std::error_code error;
  for (std::filesystem::directory_iterator next(Whole(path), error), end; !error && next != end;
       next.increment(error)) {
    Walk(pattern, JoinPath(path, next->path().filename().native()), found);
  }
}

// The kernel refuses a read lease with EAGAIN for such a file. A file system without leases gives
// another error, and then only the rests protect a set. A writer that comes during the lease raises
// a signal, and SIGURG is ignored by default.
bool CheckpointFolder::IsOpenForWriting(const std::string& path) const {
  const FileDescriptor file(
      open(Whole(path).c_str(), O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC));
  if (fcntl(file.get(), F_SETSIG, SIGURG) != 0) return false;
  if (fcntl(file.get(), F_SETLEASE, F_RDLCK) != 0) return errno == EAGAIN;
  fcntl(file.get(), F_SETLEASE, F_UNLCK);  // A fork may share the descriptor, so close is too late.
  return false;
}

absl::StatusOr<FileSet> CheckpointFolder::Copy(const Stamps& listed, FileSet& earlier,
                                               absl::FunctionRef<bool(const std::string&)> is_log,
                                               const TransferWatch& watch) const {
  if (listed.size() > kFilesPerListMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("it has more than ", kFilesPerListMax, " files; pack them into an archive"));
  }
  std::erase_if(earlier, [&listed](const auto& file) { return !listed.contains(file.first); });
  FileSet set;
  for (const auto& [path, stamp] : listed) {
    if (const auto had = earlier.find(path); had != earlier.end()) {
      const Stamp& original = had->second->original;
      if (original == stamp && !original.is_young) {
        set.insert(*had);
        continue;
      }
      earlier.erase(had);
    }
    const auto copy = std::make_shared<FileCopy>();
    copy->original = stamp;
    copy->entry.set_path(path);
    for (const PathPattern& pattern : patterns_.after_success) {
      if (const std::string named = pattern.Literal(); IsWithin(path, named))
        copy->entry.set_named_bytes(std::max<uint32_t>(copy->entry.named_bytes(), named.size()));
    }
    if (S_ISREG(stamp.mode)) RETURN_IF_ERROR(CopyFile(*copy, is_log(path), watch));
    if (!S_ISLNK(stamp.mode) || ReadLink(*copy)) set[path] = earlier[path] = copy;
  }
  return set;
}

// A log that has only grown meanwhile keeps the bytes so far.
absl::Status CheckpointFolder::CopyFile(FileCopy& copy, bool is_log,
                                        const TransferWatch& watch) const {
  const std::string& path = copy.entry.path();
  const FileDescriptor from(
      open(Whole(path).c_str(), O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC));
  struct stat status = {};
  if (from.get() < 0 && errno != ENOENT)
    return absl::InvalidArgumentError(absl::StrCat(PathText(path), ": ", ErrorText(errno)));
  if (fstat(from.get(), &status) != 0 || !S_ISREG(status.st_mode)) return absl::AbortedError("");
  const Stamp before(status);
  if (!is_log && before != copy.original) return absl::AbortedError("");
  copy.path = root_.NewName();
  const FileDescriptor to(open(copy.path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (to.get() < 0 || !CopyBytes(from.get(), to.get(), watch))
    return errno == ECANCELED ? watch({}) : root_.Error(errno);
  const Stamp after = Stamp::Of(from.get());
  if (!after.HasDataOf(before) && !(is_log && after.size > before.size))
    return absl::AbortedError("");
  DescribeFile(status, copy.entry);
  copy.entry.mutable_content()->set_size(Stamp::Of(to.get()).size);
  return absl::OkStatus();
}

// Returns false for a link that leaves the task's folder, because another host lacks its target.
bool CheckpointFolder::ReadLink(FileCopy& copy) const {
  namespace fs = std::filesystem;
  std::error_code error;
  const fs::path whole = Whole(copy.entry.path());
  fs::path target = fs::read_symlink(whole, error);
  if (target.is_absolute()) target = fs::relative(target, whole.parent_path(), error);
  copy.entry.set_is_link(true);
  copy.entry.mutable_content()->set_name(target.native());
  return !error && PathBehindLink(copy.entry.path(), target.native()).has_value();
}

std::vector<PathPattern> CheckpointFolder::Present() const {
  std::vector<PathPattern> present = patterns_.after_success;
  std::erase_if(present, [this](const PathPattern& pattern) {
    return Stamp::OfName(AT_FDCWD, Whole(pattern.Literal()).c_str()).mode == 0;
  });
  return present;
}

}  // namespace fanmill
