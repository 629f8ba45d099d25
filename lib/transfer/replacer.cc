#include "lib/transfer/replacer.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <ranges>
#include <vector>

#include "absl/strings/str_cat.h"
#include "lib/core/status_macros.h"
#include "lib/files/paths.h"
#include "lib/os/process.h"
#include "lib/os/stamp.h"
#include "lib/transfer/file_fault.h"

namespace fanmill {
namespace {

mode_t OwnModeOf(const std::string& path) { return Stamp::OfName(AT_FDCWD, path.c_str()).mode; }

absl::Status CannotReplace(const std::string& path, int error) {
  return FileError(FileFault::kTarget,
                   absl::StrCat("cannot replace ", PathText(path), ": ", ErrorText(error)));
}

// Returns false with errno set. Another process may want the same name, but NFS lacks the flag.
bool RenameToFreeName(const std::string& from, const std::string& to) {
  if (renameat2(AT_FDCWD, from.c_str(), AT_FDCWD, to.c_str(), RENAME_NOREPLACE) == 0) return true;
  return (errno == EINVAL || errno == ENOSYS) && rename(from.c_str(), to.c_str()) == 0;
}

}  // namespace

std::string MakeOwnFolder(const std::string& folder) {
  std::string own = folder + "/.fanmill";
  if (mkdir(own.c_str(), ACCESSPERMS) == 0)
    ReplaceFile(own + "/.gitignore", "*\n", false).IgnoreError();
  return own;
}

absl::Status Replacer::ClearFolders(const std::string& path) {
  for (size_t at = 0; (at = path.find('/', at + 1)) != std::string::npos;) {
    const std::string folder = path.substr(0, at);
    const mode_t mode = OwnModeOf(Whole(folder));
    if (mode == 0) break;
    if (S_ISDIR(mode)) continue;
    const std::lock_guard lock(mutex_);  // Other tasks may need the same folder.
    if (OwnModeOf(Whole(folder)) != mode) continue;
    if (!S_ISLNK(mode) || IsLinkOfTask(folder)) return Remove(folder, path);
  }
  return absl::OkStatus();
}

std::string Replacer::Whole(const std::string& path) const {
  return path.starts_with('/') ? path : absl::StrCat(folder_, "/", path);
}

// It checks all files before it removes the first one.
absl::Status Replacer::Remove(const std::string& top, const std::string& product) {
  std::vector<std::string> paths = {top};  // Each folder comes before its content.
  for (size_t i = 0; i < paths.size(); ++i) {
    const std::string whole = Whole(paths[i]);
    const mode_t mode = OwnModeOf(whole);
    if (!S_ISDIR(mode)) {
      RETURN_IF_ERROR(CheckRemoval(paths[i], product));
      continue;
    }
    chmod(whole.c_str(), mode | S_IRWXU);
    std::error_code error;
    for (std::filesystem::directory_iterator next(whole, error), end; !error && next != end;
         next.increment(error))
      paths.push_back(JoinPath(paths[i], next->path().filename().string()));
    if (error) return CannotReplace(paths[i], error.value());
  }
  for (const std::string& path : paths | std::views::reverse) {
    const std::string whole = Whole(path);
    const mode_t mode = OwnModeOf(whole);
    if (mode == 0) continue;
    if (!S_ISDIR(mode) && !MayDelete(path)) {
      RETURN_IF_ERROR(SetAside(path, top));
    } else if ((S_ISDIR(mode) ? rmdir : unlink)(whole.c_str()) != 0 && errno != ENOENT) {
      return CannotReplace(path, errno);
    }
  }
  return absl::OkStatus();
}

// A file on another disk stays there, because it may be larger than the disk of the folder.
absl::Status Replacer::SetAside(const std::string& path, const std::string& top) {
  const std::lock_guard lock(mutex_);  // The new name stays free.
  MakeOwnFolder(folder_);
  std::string aside = MoveInto(".fanmill/replaced", path, path);
  if (aside.empty() && OwnModeOf(Whole(path)) == 0) return absl::OkStatus();  // by another reader
  if (aside.empty()) {
    const std::string_view above = FolderOf(top);
    aside = MoveInto(JoinPath(above, ".fanmill-replaced"), path.substr(above.size()), path);
  }
  if (aside.empty()) return CannotReplace(path, errno);
  OnSetAside(path, aside);
  return absl::OkStatus();
}

// The file's own folder may have been its only protection. A part of the name gets a number if it
// is taken.
std::string Replacer::MoveInto(std::string store, const std::string& name,
                               const std::string& path) {
  struct stat status = {};
  if (lstat(Whole(store).c_str(), &status) == 0 && status.st_uid != geteuid())
    absl::StrAppend(&store, "-", geteuid());
  if (mkdir(Whole(store).c_str(), S_IRWXU) != 0 && errno != EEXIST) return "";
  if (S_ISDIR(OwnModeOf(Whole(store)))) chmod(Whole(store).c_str(), S_IRWXU);
  const std::vector<std::string> parts = PartsOfPath(name);
  while (true) {
    std::string aside = store;
    for (const std::string& part : parts) {
      mkdir(Whole(aside).c_str(), S_IRWXU);
      const std::string wanted = aside = JoinPath(aside, part);
      for (int number = 2;; aside = absl::StrCat(wanted, ".", number++)) {
        const mode_t mode = OwnModeOf(Whole(aside));
        if (mode == 0 || (S_ISDIR(mode) && &part != &parts.back())) break;
      }
    }
    if (RenameToFreeName(Whole(path), Whole(aside))) return aside;
    if (errno != EEXIST) return "";
  }
}

}  // namespace fanmill
