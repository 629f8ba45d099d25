#include "worker/files/work_folder.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <system_error>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "lib/files/paths.h"
#include "lib/os/cleaner.h"
#include "lib/os/landlock.h"
#include "lib/os/own_directory.h"
#include "lib/os/process.h"
#include "lib/transfer/pieces.h"
#include "worker/files/salvage.h"

namespace fanmill {
namespace {

namespace fs = std::filesystem;

constexpr char kLockSuffix[] = ".lock";
constexpr char kConfinedSuffix[] = "+";
constexpr char kOtherCache[] = "--cache DIR or $FANMILL_CACHE";
constexpr size_t kShortPathBytesMax = 59;  // The path of a socket has at most 107.

std::string ShortHashOf(const std::string& text) {
  return absl::WebSafeBase64Escape(Sha256(text)).substr(0, 7);
}

// Hosts may share the directory, and their locks may not reach each other.
std::string OwnPrefix() { return ShortHashOf(HostName()) + "@"; }

std::string ShortcutOf(const fs::path& root) { return UsersFolder() / root.filename(); }

void AllowAll(const fs::path& path) {
  std::error_code error;
  if (!fs::is_directory(fs::symlink_status(path, error))) return;
  chmod(path.c_str(), S_IRWXU);
  for (fs::directory_iterator next(path, error), end; !error && next != end;
       next.increment(error)) {
    AllowAll(next->path());
  }
}

}  // namespace

void RemoveTree(const std::string& path) {
  if (rmdir(path.c_str()) == 0 || errno == ENOENT) return;
  std::error_code error;
  fs::remove_all(path, error);
  if (!error) return;
  AllowAll(path);
  fs::remove_all(path, error);
}

absl::StatusOr<std::string> WorkRoot::NewFolder() {
  const std::lock_guard lock(mutex_);
  // The user may have deleted the whole cache.
  for (int tries = 0;; ++tries) {
    std::string folder = absl::StrCat(path_, "/", ++folders_);
    if (!path_.empty() && mkdir(folder.c_str(), S_IRWXU) == 0) return folder;
    if (!path_.empty() && (errno != ENOENT || tries > 0)) return Error(errno);
    if (absl::Status opened = Open(); !opened.ok()) return opened;
  }
}

std::string WorkRoot::NewName() {
  const std::lock_guard lock(mutex_);
  return absl::StrCat(path_, "/", ++folders_);
}

std::string WorkRoot::ShortPath(const std::string& path) {
  const std::lock_guard lock(mutex_);
  if (path.size() <= kShortPathBytesMax || !path.starts_with(path_)) return path;
  const std::string shortcut = ShortcutOf(path_);
  const bool exists = MakeOwnDirectory(std::string(FolderOf(shortcut))).ok() &&
                      (symlink(path_.c_str(), shortcut.c_str()) == 0 || errno == EEXIST);
  if (exists) shortcut_hold_ = HoldFolder(std::string(FolderOf(shortcut)));
  return exists ? shortcut + path.substr(path_.size()) : path;
}

absl::Status WorkRoot::Guard(absl::FunctionRef<absl::Status()> work,
                             const std::vector<std::string>& sources) {
  if (confinement_ == nullptr) return work();
  std::unique_lock lock(mutex_);
  const std::string root = path_;
  lock.unlock();
  return GuardRoot(root, work, sources);
}

absl::Status WorkRoot::GuardRoot(const std::string& root, absl::FunctionRef<absl::Status()> work,
                                 const std::vector<std::string>& sources) const {
  const std::string kept = kept_->PathOf("");
  mkdir(kept.c_str(), S_IRWXU);
  Ruleset ruleset;
  ruleset.Allow(kept, Access::kDeposit);
  ruleset.Allow(root, Access::kAll);
  for (const std::string& folder : sources) ruleset.Allow(folder, Access::kAll);
  return ruleset.Run(work);
}

absl::Status WorkRoot::Open() {
  std::error_code error;
  const std::string work = fs::absolute(cache_, error).string() + "/work";
  for (const std::string& folder : {cache_, work}) {
    const absl::Status made = MakeOwnDirectory(folder, MadeFor::kAnything, {"cache", kOtherCache});
    if (!made.ok()) return absl::UnavailableError(made.message());
    // A cleaner that is at work might delete files of a tree whose seal has just been checked.
    if (folder == cache_) cache_hold_ = HoldFolder(cache_, std::chrono::minutes(1));
  }
  RemoveThoseOfTheDead();
  const std::string path =
      absl::StrCat(work, "/", OwnPrefix(), ShortHashOf(absl::StrCat(RandomId())),
                   confinement_ != nullptr ? kConfinedSuffix : "");
  const std::string lock_path = path + kLockSuffix;
  lock_ = FileDescriptor(open(lock_path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR));
  if (lock_.get() < 0) return Error(errno);
  flock(lock_.get(), LOCK_EX);  // Without locks, no other worker gets this one either.
  if (mkdir(path.c_str(), S_IRWXU) == 0) {
    path_ = path;
    return absl::OkStatus();
  }
  absl::Status failed = Error(errno);
  unlink(lock_path.c_str());
  return failed;
}

// A folder exists only after its worker has the lock.
void WorkRoot::RemoveThoseOfTheDead() {
  if (!CheckOwnDirectory(cache_).ok()) return;
  std::error_code error;
  for (fs::directory_iterator next(cache_ + "/work", error), end; !error && next != end;
       next.increment(error)) {
    const std::string path = next->path();
    if (!next->path().filename().string().starts_with(OwnPrefix())) continue;
    const std::string lock_path = path + kLockSuffix;
    const FileDescriptor lock(open(lock_path.c_str(), O_RDWR | O_CLOEXEC));
    if (lock.get() < 0 || flock(lock.get(), LOCK_EX | LOCK_NB) != 0) continue;
    RemoveRoot(path);
  }
  kept_->Expire();
}

void WorkRoot::RemoveRoot(const std::string& root) {
  const auto salvage = [&] {
    SalvageRoot(*kept_, root);
    return absl::OkStatus();
  };
  // A process of a confined task may still run. After an error, the next worker tries again.
  if (!(root.ends_with(kConfinedSuffix) ? GuardRoot(root, salvage, {}) : salvage()).ok()) return;
  kept_->Settle();
  RemoveTree(root);
  unlink(ShortcutOf(root).c_str());
  unlink((root + kLockSuffix).c_str());
}

void WorkRoot::Remove() {
  const std::lock_guard lock(mutex_);
  if (!path_.empty()) RemoveRoot(std::exchange(path_, ""));
}

absl::Status WorkRoot::Error(int error) const {
  const bool is_full = error == ENOSPC || error == EDQUOT;
  return {is_full ? absl::StatusCode::kResourceExhausted : absl::StatusCode::kUnavailable,
          absl::StrCat("cannot keep the task's files in ", PathText(cache_), ": ", ErrorText(error),
                       is_full ? "; free some space there, or choose" : "; choose",
                       " another directory with ", kOtherCache)};
}

absl::Status WorkFolder::Make() {
  if (!path_.empty()) return absl::OkStatus();
  absl::StatusOr<std::string> made = root_.NewFolder();
  if (made.ok()) path_ = *made;
  return made.status();
}

void WorkFolder::Remove() {
  if (!path_.empty()) RemoveTree(std::exchange(path_, ""));
}

}  // namespace fanmill
