#include "lib/transfer/target_folder.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <ctime>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "lib/core/status_macros.h"
#include "lib/files/paths.h"
#include "lib/files/remote.h"
#include "lib/os/process.h"
#include "lib/os/stamp.h"
#include "lib/transfer/listing.h"
#include "lib/transfer/parallel.h"
#include "lib/transfer/pieces.h"
#include "lib/transfer/thread_waits.h"

namespace fanmill {
namespace {

constexpr Duration kAwaitOtherReader = Millis(10);
constexpr int kFolderFlags = O_RDONLY | O_DIRECTORY | O_CLOEXEC;

// The next reader uses the same name, and so deletes what a killed one has left.
std::string TemporaryNameOf(const std::string& name, uint64_t number) {
  return absl::StrCat(".fanmill-", absl::BytesToHexString(Sha256(name).substr(0, 8)), "-", number);
}

// Returns true if the named file exists and has other bytes than `fd`.
bool Differs(int fd, int folder, const std::string& name) {
  const mode_t mode = Stamp::OfName(folder, name.c_str()).mode;
  if (!S_ISREG(mode)) return mode != 0;
  const FileDescriptor other(openat(folder, name.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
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

std::string TwoTasksText(const std::string& path, uint64_t first, uint64_t later,
                         const std::string& other) {
  return absl::StrCat(
      first == 0 ? "a task of another batch and task " : absl::StrCat("tasks ", first, " and "),
      later, " have both returned ", PathText(path), "; that of task ", later, " is in ", other,
      ". Give each task's file a name of its own, such as {#}.out");
}

std::string EditedText(const std::string& path, uint64_t number, const std::string& other) {
  return absl::StrCat(PathText(path), " has changed here since the submit, and also in task ",
                      number, ". Your file stays, and the task's is in ", other);
}

void DeleteDeadDraft(const std::string& path, uint64_t number) {
  const std::string draft =
      JoinPath(FolderOf(path), TemporaryNameOf(path.substr(path.rfind('/') + 1), number));
  // The new file replaces only that of a dead writer, and then deletes itself.
  if (access(draft.c_str(), F_OK) == 0) PartialFile::TryCreate(AT_FDCWD, draft, S_IRUSR | S_IWUSR);
}

absl::Status TargetFolder::Open(const pb::Spec& spec, bool has_record) {
  std::error_code error;
  std::filesystem::create_directories(path_, error);
  if (!error) real_path_ = std::filesystem::canonical(path_, error);
  if (error || access(path_.c_str(), R_OK | W_OK) != 0) {
    return absl::InvalidArgumentError(absl::StrCat(
        "cannot write returned files to ", PathText(path_), ": ",
        ErrorText(error ? error.value() : errno), "; choose another folder with --return-to"));
  }
  is_origin_ = std::filesystem::equivalent(path_, spec.cwd(), error) ||
               !std::filesystem::exists(spec.cwd(), error);  // It may have been renamed.
  is_here_ = std::filesystem::equivalent(path_, ".", error);
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  submitted_us_ = spec.submitted_unix_us() != 0 ? static_cast<int64_t>(spec.submitted_unix_us())
                                                : std::chrono::duration_cast<Duration>(now).count();
  if (!has_record) marks_.emplace(real_path_);
  remotes_ = spec.files().remote();
  const Recipe recipe = RecipeOf(spec);
  for (const auto* words : {&spec.files().returned(), &spec.files().returned_failed(),
                            &spec.files().checkpoints().paths()}) {
    for (const std::string& word : *words) {
      std::string glob;
      for (const Piece& piece : ParseWord(word, recipe)) {
        glob += std::holds_alternative<Placeholder>(piece) ? "*" : std::get<std::string>(piece);
      }
      const absl::StatusOr<PathPattern> pattern = PathPattern::Parse(glob);
      if (!pattern.ok()) continue;
      pb::FileEntry start;
      start.set_path(pattern->Literal());
      named_.push_back({start.path(), HasPlaceholder(word, recipe)});
      RETURN_IF_ERROR(FollowLinks(start, 0, FileFault::kTask).status());
    }
  }
  return absl::OkStatus();
}

// An existing folder keeps its mode, unless the task's is read-only. Only then does a read-only one
// take files, as in a second run. If a link has the folder's name, Write reports that for each
// file.
absl::Status TargetFolder::WriteFolders(const pb::FileList& list, uint64_t number) {
  absl::Status all;
  for (const pb::FileEntry& entry : list.folders()) {
    if (RemoteFolderOf(remotes_, entry.path()) != nullptr) continue;
    absl::StatusOr<Place> place = FollowLinks(entry, number);
    all.Update(place.status());
    if (!place.ok()) continue;
    const std::string whole = JoinPath(place->base, place->below);
    const std::lock_guard lock(mutex_);
    const bool is_new = !S_ISDIR(Stamp::Of(whole).mode);
    place->below = JoinPath(place->below, ".");
    all.Update(MakeFolderOf(*place, entry.path(), number));
    if (place->folder.get() < 0) continue;
    struct stat status = {};
    const bool is_read_only = (entry.mode() & S_IWUSR) == 0;
    if ((is_new || is_read_only) && entry.mode() != 0 && fstat(place->folder.get(), &status) == 0) {
      const mode_t mode = is_new ? entry.mode() | S_IRUSR | S_IXUSR | (status.st_mode & S_ISGID)
                                 : status.st_mode & (entry.mode() | ~mode_t{0222});
      fchmod(place->folder.get(), mode | S_IWUSR);
      if ((mode & S_IWUSR) == 0) read_only_.emplace(whole, mode);
    }
    SetModified(place->folder.get(), entry.modified_ns());
    if (is_new && is_synced_) unsynced_.emplace(whole + "/..");
  }
  return all;
}

absl::StatusOr<std::unique_ptr<TargetFolder::Draft>> TargetFolder::WriteDraft(
    const pb::FileEntry& file, uint64_t number, const TransferWatch& watch, FillFile fill) {
  const TimedWait wait(&ThreadWaits::disk);
  const std::string& path = file.path();
  absl::StatusOr<Place> place = FollowLinks(file, number);
  if (!place.ok()) return place.status();
  RETURN_IF_ERROR(MakeFolderOf(*place, path, number));
  const int folder = place->folder.get();
  const std::string whole = JoinPath(place->base, place->below);
  // The caller with a record leaves the user's link to a missing file.
  const std::string link = marks_ ? "" : LinkTargetAt(whole);
  if (!link.empty() &&
      (!PathBehindLink(place->below, link) || !(file.is_link() || MayBeReturnedLink(whole))))
    return CannotWrite(path, ELOOP);
  if (file.is_link()) {
    RETURN_IF_ERROR(WriteLink(file, number, *place));
    return nullptr;
  }
  const bool is_as_sent = file.has_sent() && AreEqual(file.content(), file.sent());
  if (is_as_sent && is_origin_ && FateOf(file, number, *place) != Fate::kReplaced) return nullptr;

  struct stat old = {};
  fstatat(folder, place->name.c_str(), &old, 0);
  const mode_t usual = file.is_executable() ? 0777 : 0666;
  const mode_t mode = file.mode() != 0 ? 0600 : usual & LimitOfMode(old);
  std::unique_ptr<PartialFile> partial;
  while (!(partial = PartialFile::TryCreate(folder, TemporaryNameOf(place->name, number), mode))) {
    if (errno != EWOULDBLOCK) return CannotWrite(path, errno);
    if (absl::Status goes_on = watch({}); !goes_on.ok()) return goes_on;
    WaitFor(kAwaitOtherReader);
  }
  const mode_t wanted = file.mode() != 0 || old.st_mode == 0
                            ? file.mode()
                            : Stamp::Of(partial->fd()).mode & ACCESSPERMS;
  const mode_t limit = InheritGroup(partial->fd(), whole, old);
  // Some file systems refuse modes and times, and the bytes matter more.
  if (old.st_mode != 0) fchmod(partial->fd(), S_IRUSR | S_IWUSR);
  RETURN_IF_ERROR(fill(partial->fd()));
  if (marks_)
    marks_->Put(partial->fd(), place->name, file.content(),
                file.has_sent() ? Mark::kOfSent : next_mark_);
  SetModified(partial->fd(), file.modified_ns());
  if (wanted != 0) fchmod(partial->fd(), wanted & limit);
  return std::make_unique<Draft>(Draft{file, number, *std::move(place), std::move(partial)});
}

absl::Status TargetFolder::GiveName(Draft& draft) {
  const Place& place = draft.place;
  return Publish(
      draft.file, draft.number, place,
      [&](const std::string& name) {
        return Differs(draft.partial->fd(), place.folder.get(), name);
      },
      [&](const std::string& name) { return draft.partial->Rename(name); });
}

absl::Status TargetFolder::WriteLink(const pb::FileEntry& file, uint64_t number,
                                     const Place& place) {
  const std::string& target = file.content().name();
  if (!PathBehindLink(place.below, target)) return CannotWrite(file.path(), ELOOP);
  const auto differs = [&](const std::string& name) {
    return LinkTargetAt(JoinPath(JoinPath(place.base, FolderOf(place.below)), name)) != target;
  };
  return Publish(file, number, place, differs, [&](const std::string& name) {
    const int folder = place.folder.get();
    if (!differs(name)) return true;
    const std::string temporary = TemporaryNameOf(name + "/link", number);
    unlinkat(folder, temporary.c_str(), 0);
    if (symlinkat(target.c_str(), folder, temporary.c_str()) != 0) return false;
    const timespec times[2] = {{0, UTIME_OMIT}, {time(nullptr), kReturnedLinkNs}};
    utimensat(folder, temporary.c_str(), times, AT_SYMLINK_NOFOLLOW);
    if (renameat(folder, temporary.c_str(), folder, name.c_str()) == 0) return true;
    unlinkat(folder, temporary.c_str(), 0);
    return false;
  });
}

absl::Status TargetFolder::Publish(const pb::FileEntry& file, uint64_t number, const Place& place,
                                   absl::FunctionRef<bool(const std::string&)> differs,
                                   absl::FunctionRef<bool(const std::string&)> rename) {
  const std::string& path = file.path();
  // It may read a large file, so the other threads do not wait for it.
  Fate fate = IsOfOtherTask(path, number) ? Fate::kStays : FateOf(file, number, place);
  const std::lock_guard lock(mutex_);
  const bool is_taken = IsOfOtherTask(path, number);
  if (is_taken) fate = Fate::kStays;
  const bool is_conflict = fate == Fate::kStays && differs(place.name);
  const std::string suffix = is_conflict ? absl::StrCat(".task-", number) : "";
  if (is_conflict) fate = FateOf(file, number, place, suffix);
  if (fate == Fate::kCleared && differs(place.name + suffix))
    RETURN_IF_ERROR(Clear(place, suffix, number));
  if (!rename(place.name + suffix)) return CannotWrite(path + suffix, errno);
  if (is_conflict) {
    const bool is_beside = place.base == real_path_ && place.below == path;
    const std::string other =
        PathText((is_beside ? path : JoinPath(place.base, place.below)) + suffix);
    on_conflict_(is_taken ? TwoTasksText(path, writers_.at(path), number, other)
                          : EditedText(path, number, other));
  }
  writers_.emplace(path + suffix, number);
  if (is_synced_) unsynced_.emplace(JoinPath(place.base, FolderOf(place.below)));
  return absl::OkStatus();
}

absl::Status TargetFolder::Append(const pb::FileEntry& file, int fd, std::string_view bytes) const {
  const TimedWait wait(&ThreadWaits::disk);
  return AppendBytes(fd, bytes, file.is_sparse()) ? absl::OkStatus()
                                                  : CannotWrite(file.path(), errno);
}

absl::Status TargetFolder::CannotWrite(const std::string& path, int error) const {
  return FileError(
      FileFault::kTarget,
      absl::StrCat(
          "cannot write ", PathText(JoinPath(path_, path)), ": ",
          error == ELOOP
              ? "the path has a symbolic link, which a returned file does not follow; name "
                "the link in --return, or choose another folder with --return-to"
              : ErrorText(error)));
}

void TargetFolder::NoteWritten(const std::string& path, uint64_t number) {
  const std::lock_guard lock(mutex_);
  writers_.emplace(path, number);
}

absl::Status TargetFolder::Sync() {
  const TimedWait wait(&ThreadWaits::disk);
  const std::lock_guard lock(mutex_);
  const std::vector<std::string> folders(unsynced_.begin(), unsynced_.end());
  unsynced_.clear();
  std::vector<absl::Status> results(folders.size());
  SyncTogether(folders.size(), [&](size_t i) { results[i] = SyncDirectory(folders[i]); });
  for (size_t i = 0; i < folders.size(); ++i) {
    // A pipeline may have deleted the folder of a temporary product.
    if (!results[i].ok() &&
        (access(folders[i].c_str(), F_OK) == 0 || access(real_path_.c_str(), F_OK) != 0))
      return FileError(FileFault::kTarget, results[i].message());
  }
  return absl::OkStatus();
}

std::string TargetFolder::Close() {
  const std::lock_guard lock(mutex_);
  for (const auto& [folder, mode] : std::exchange(read_only_, {})) chmod(folder.c_str(), mode);
  std::string notice = SetAsideText();
  set_aside_ = 0;
  return notice;
}

// A task can return only a link whose text stays inside the base. Any other link is the user's, and
// only such a link may lead outside.
absl::StatusOr<TargetFolder::Place> TargetFolder::FollowLinks(const pb::FileEntry& file,
                                                              uint64_t number, FileFault fault) {
  namespace fs = std::filesystem;
  Place place{real_path_, ""};
  std::string start;
  for (const fs::path& part : fs::path(file.path())) {
    start = JoinPath(start, part.native());
    place.below = JoinPath(place.below, part.native());
    if (!IsNamed(file, start) || (file.is_link() && start == file.path())) continue;
    const fs::path link = JoinPath(place.base, place.below);
    const std::string target = LinkTargetAt(link);
    if (target.empty() || IsOfOtherTask(start, number)) continue;
    // A file replaces the link of an earlier run, which may point to an input.
    if (start == file.path() && PathBehindLink(place.below, target) && MayBeReturnedLink(link))
      continue;
    const auto refusal = [&](const char* why) {
      return FileError(
          fault, absl::StrCat("cannot return files through the link ",
                              PathText(JoinPath(path_, start)), ", which leads ", why,
                              "; change the link, or choose another folder with --return-to"));
    };
    std::error_code error;
    const fs::path real = fs::weakly_canonical(link.parent_path() / target, error);
    if (error || fs::is_other(real, error)) return refusal("neither to a file nor to a folder");
    if (IsWithin(real.native(), place.base)) {
      place.below = CleanPath("./" + real.native().substr(place.base.size())).value_or("");
      continue;
    }
    if (PathBehindLink(place.below, target)) return refusal("outside through a second link");
    place = fs::is_directory(real, error) ? Place{real, ""}
                                          : Place{real.parent_path(), real.filename()};
    if (!fs::exists(place.base, error)) return refusal("to a missing folder");
  }
  return place;
}

// Opens each part by itself, so that no further link is followed.
int TargetFolder::OpenFolderOf(Place& place) {
  if (place.below.empty()) return EISDIR;
  place.name = place.below.substr(place.below.rfind('/') + 1);
  FileDescriptor folder(open(place.base.c_str(), kFolderFlags));
  if (folder.get() < 0) return errno;
  for (const std::filesystem::path& part : std::filesystem::path(FolderOf(place.below))) {
    if (mkdirat(folder.get(), part.c_str(), 0777) != 0 && errno != EEXIST) return errno;
    FileDescriptor below(openat(folder.get(), part.c_str(), kFolderFlags | O_NOFOLLOW));
    if (const int error = errno; below.get() < 0) {
      char first = 0;
      return readlinkat(folder.get(), part.c_str(), &first, 1) > 0 ? ELOOP : error;
    }
    folder = std::move(below);
  }
  place.folder = std::move(folder);
  return 0;
}

// Only the worker has the task's values, so it reports how far a pattern with placeholders reaches.
bool TargetFolder::IsNamed(const pb::FileEntry& file, std::string_view start) const {
  return std::ranges::any_of(named_, [&](const Named& named) {
    return IsWithin(named.path, start) || (named.has_placeholder && IsWithin(start, named.path) &&
                                           start.size() <= file.named_bytes());
  });
}

std::optional<uint64_t> TargetFolder::WriterOf(const std::string& path) {
  const std::lock_guard lock(mutex_);
  const auto writer = writers_.find(path);
  return writer == writers_.end() ? std::nullopt : std::optional(writer->second);
}

// A file system with whole seconds loses the mark.
bool TargetFolder::MayBeReturnedLink(const std::string& path) {
  struct stat status = {};
  return lstat(path.c_str(), &status) == 0 &&
         (status.st_mtim.tv_nsec == kReturnedLinkNs || status.st_mtim.tv_nsec == 0);
}

}  // namespace fanmill
