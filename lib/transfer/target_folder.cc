#include "lib/transfer/target_folder.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>
#include <filesystem>
#include <memory>
#include <system_error>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "lib/files/paths.h"
#include "lib/os/process.h"
#include "lib/transfer/partial_file.h"
#include "lib/transfer/pieces.h"

namespace fanmill {
namespace {

constexpr Duration kAwaitOtherReader = Millis(10);
constexpr int kFolderFlags = O_RDONLY | O_DIRECTORY | O_CLOEXEC;

bool IsLink(int folder, const std::string& name) {
  struct stat status = {};
  return fstatat(folder, name.c_str(), &status, AT_SYMLINK_NOFOLLOW) == 0 &&
         S_ISLNK(status.st_mode);
}

// Returns true if the named file exists and has other bytes than `fd`.
bool Differs(int fd, int folder, const std::string& name) {
  const FileDescriptor other(
      openat(folder, name.c_str(), O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC));
  struct stat own = {};
  struct stat others = {};
  if (other.get() < 0) return errno != ENOENT;
  if (fstat(fd, &own) != 0 || fstat(other.get(), &others) != 0 || own.st_size != others.st_size)
    return true;
  const auto size = static_cast<uint64_t>(own.st_size);
  for (uint64_t piece = 0; piece < PieceCount(size); ++piece) {
    std::string one(PieceSize(size, piece), '\0');
    std::string two = one;
    const uint64_t offset = piece * kPieceBytesMax;
    if (!ReadAllAt(fd, one, offset) || !ReadAllAt(other.get(), two, offset) || one != two)
      return true;
  }
  return false;
}

}  // namespace

absl::Status TargetFolder::Open() {
  std::error_code error;
  std::filesystem::create_directories(path_, error);
  if (!error) root_ = FileDescriptor(open(path_.c_str(), kFolderFlags));
  if (root_.get() >= 0 && access(path_.c_str(), W_OK) == 0) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("cannot write returned files to ", PathText(path_),
                                                 ": ", ErrorText(error ? error.value() : errno),
                                                 "; choose another folder with --return-to"));
}

absl::Status TargetFolder::Write(const pb::FileEntry& file, uint64_t number,
                                 const TransferWatch& watch,
                                 absl::FunctionRef<absl::Status(int fd)> fill) {
  const std::string& path = file.path();
  const absl::StatusOr<FileDescriptor> folder = OpenFolderOf(path);
  if (!folder.ok()) return folder.status();
  const std::string name = path.substr(path.rfind('/') + 1);
  if (IsLink(folder->get(), name)) return CannotWrite(path, ELOOP);
  // The next reader uses the same temporary name, and so deletes what a killed one has left.
  const std::string temporary =
      absl::StrCat(".fanmill-", absl::BytesToHexString(Sha256(name).substr(0, 8)), "-", number);
  std::unique_ptr<PartialFile> partial;
  while (!(partial = PartialFile::TryCreate(folder->get(), temporary,
                                            file.is_executable() ? 0777 : 0666))) {
    if (errno != EWOULDBLOCK) return CannotWrite(path, errno);
    if (absl::Status goes_on = watch({}); !goes_on.ok()) return goes_on;
    WaitFor(kAwaitOtherReader);
  }
  if (absl::Status filled = fill(partial->fd()); !filled.ok()) return filled;
  if (is_synced_ && fdatasync(partial->fd()) != 0) return CannotWrite(path, errno);

  const std::lock_guard lock(mutex_);
  const auto first = writers_.find(path);
  std::string suffix;
  if (first != writers_.end() && first->second != number &&
      Differs(partial->fd(), folder->get(), name)) {
    suffix = absl::StrCat(".task-", number);
  }
  if (!partial->Rename(name + suffix)) return CannotWrite(path + suffix, errno);
  if (!suffix.empty()) {
    on_conflict_(absl::StrCat("tasks ", first->second, " and ", number, " have both returned ",
                              PathText(path), "; that of task ", number, " is in ",
                              PathText(path + suffix),
                              ". Give each task's file a name of its own, such as {#}.out"));
  }
  writers_.emplace(path + suffix, number);
  if (is_synced_) unsynced_.emplace(FolderOf(path));
  return absl::OkStatus();
}

absl::Status TargetFolder::CannotWrite(const std::string& path, int error) const {
  return absl::PermissionDeniedError(absl::StrCat(
      "cannot write ", PathText(JoinPath(path_, path)), ": ",
      error == ELOOP ? "the path has a symbolic link, which a returned file does not follow"
                     : ErrorText(error)));
}

void TargetFolder::NoteWritten(const std::string& path, uint64_t number) {
  const std::lock_guard lock(mutex_);
  writers_.emplace(path, number);
}

absl::Status TargetFolder::Sync() {
  const std::lock_guard lock(mutex_);
  absl::Status synced;
  for (const std::string& folder : std::exchange(unsynced_, {})) {
    synced.Update(SyncDirectory(JoinPath(path_, folder)));
  }
  return synced;
}

// Opens each part by itself, so that no link leads out of the target.
absl::StatusOr<FileDescriptor> TargetFolder::OpenFolderOf(const std::string& path) const {
  FileDescriptor folder(openat(root_.get(), ".", kFolderFlags));
  const std::vector<std::string> parts =
      absl::StrSplit(std::string(FolderOf(path)), '/', absl::SkipEmpty());
  for (const std::string& part : parts) {
    if (mkdirat(folder.get(), part.c_str(), 0777) != 0 && errno != EEXIST)
      return CannotWrite(path, errno);
    FileDescriptor below(openat(folder.get(), part.c_str(), kFolderFlags | O_NOFOLLOW));
    if (const int error = errno; below.get() < 0) {
      return CannotWrite(path, IsLink(folder.get(), part) ? ELOOP : error);
    }
    folder = std::move(below);
  }
  return folder;
}

}  // namespace fanmill
