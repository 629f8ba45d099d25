#include "cli/pipeline/driver/replacer.h"

#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <ranges>

#include "absl/strings/str_cat.h"
#include "lib/os/process.h"
#include "lib/transfer/file_fault.h"
#include "lib/transfer/listing.h"

namespace fanmill::pipeline {
namespace {

mode_t OwnModeOf(const std::string& path) { return Stamp::OfName(AT_FDCWD, path.c_str()).mode; }

absl::Status CannotReplace(const std::string& path, int error) {
  return FileError(FileFault::kTarget,
                   absl::StrCat("cannot replace ", PathText(path), ": ", ErrorText(error)));
}

// Returns the path with a number behind each part whose name is taken, and creates its folders.
std::string FreePath(const std::string& top, std::string base, const std::string& path) {
  const Words parts = PartsOfPath(path);
  for (const std::string& part : parts) {
    mkdir(PathIn(top, base).c_str(), ACCESSPERMS);
    const std::string wanted = base = JoinPath(base, part);
    for (int number = 2;; base = absl::StrCat(wanted, ".", number++)) {
      const mode_t mode = OwnModeOf(PathIn(top, base));
      if (mode == 0 || (S_ISDIR(mode) && &part != &parts.back())) break;
    }
  }
  return base;
}

}  // namespace

absl::Status Replacer::ClearFolders(const std::string& path) {
  for (size_t at = 0; (at = path.find('/', at + 1)) != std::string::npos;) {
    const std::string folder = path.substr(0, at);
    const mode_t mode = OwnModeOf(Whole(folder));
    if (mode == 0) break;
    if (S_ISDIR(mode)) continue;
    const auto lock = book_.Lock();  // Other tasks may need the same folder.
    if (OwnModeOf(Whole(folder)) != mode) continue;
    const Record::File file = book_.Look(folder);
    // The user's link may lead to another disk, but that of a task may lead to sources.
    if (!S_ISLNK(mode) || file.kind == rows::File::ARRIVING || file.IsWrittenAt(Whole(folder)))
      return Remove(folder, path);
  }
  return absl::OkStatus();
}

absl::StatusOr<std::optional<FileVersion>> Replacer::MakeRoom(const FileAt& next) {
  const std::string whole = Whole(next.path);
  const mode_t mode = OwnModeOf(whole);
  if (mode == 0) return std::nullopt;
  const std::string link = LinkTargetAt(whole);
  if (!link.empty() && link == next.link) return std::nullopt;
  const Record::File file = book_.Look(next.path);
  const Stamp stamp = Stamp::Of(whole);
  const bool takes_file = next.link.empty() && (link.empty() || MarkOfLink(link) != file.written);
  if (takes_file && stamp.mode == 0)
    return std::nullopt;  // The user's link names the file's place.
  if (takes_file && S_ISREG(stamp.mode) &&
      (file.written != 0 || stamp.size == next.version.stamp.size)) {
    const FileVersion old = PresentVersion(whole, file.version);
    const bool is_written = old.stamp.mode != 0 && MarkOf(old.digest, link) == file.written;
    if (old.digest == next.version.digest && (link.empty() || is_written)) return old;
    if (is_written) return std::nullopt;
  }
  if (absl::Status cleared = Clear(next.path); !cleared.ok()) return cleared;
  return std::nullopt;
}

// It checks all files before it removes the first one.
absl::Status Replacer::Remove(const std::string& top, const std::string& product) {
  Words paths = {top};  // Each folder comes before its content.
  for (size_t i = 0; i < paths.size(); ++i) {
    const std::string whole = Whole(paths[i]);
    const mode_t mode = OwnModeOf(whole);
    if (!S_ISDIR(mode)) {
      if (absl::Status free = book_.CheckRemoval(task_, paths[i], product); !free.ok()) return free;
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
    Record::File file = book_.Look(path);
    if (S_ISREG(mode) && file.written != 0) file.version = PresentVersion(whole, file.version);
    if (!S_ISDIR(mode) && !file.IsWrittenAt(whole)) {
      if (absl::Status moved = SetAside(path, top); !moved.ok()) return moved;
      continue;
    }
    if ((S_ISDIR(mode) ? rmdir : unlink)(whole.c_str()) != 0) return CannotReplace(path, errno);
    if (S_ISREG(mode)) deleted_.push_back({path, file.version});
  }
  return absl::OkStatus();
}

// A file on another disk stays there, because it may be larger than the disk of the pipeline.
absl::Status Replacer::SetAside(const std::string& path, const std::string& top) {
  const auto lock = book_.Lock();  // The new name stays free.
  std::string aside = FreePath(book_.folder(), ".fanmill/replaced", path);
  bool is_moved = rename(Whole(path).c_str(), Whole(aside).c_str()) == 0;
  if (!is_moved && errno == EXDEV) {
    const std::string_view above = FolderOf(top);
    aside =
        FreePath(book_.folder(), JoinPath(above, ".fanmill-replaced"), path.substr(above.size()));
    is_moved = rename(Whole(path).c_str(), Whole(aside).c_str()) == 0;
  }
  if (!is_moved) return CannotReplace(path, errno);
  book_.NoteSetAside(aside);
  return absl::OkStatus();
}

}  // namespace fanmill::pipeline
