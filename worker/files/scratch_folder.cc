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
#include "lib/os/file.h"
#include "lib/os/process.h"
#include "worker/files/confinement.h"
#include "worker/files/salvage.h"

namespace fanmill {
namespace {

constexpr uint64_t kSpareBytesMin = 1 << 20;
constexpr size_t kSparesMax = 16;
constexpr size_t kSeenContentsMax = 4096;

bool ForbidsPrograms(const std::string& path) {
  struct statvfs disk = {};
  return statvfs(path.c_str(), &disk) == 0 && (disk.f_flag & ST_NOEXEC) != 0;
}

bool IsWithinAny(std::string_view path, const std::set<std::string_view>& folders) {
  while (!path.empty() && !folders.contains(path)) path = FolderOf(path);
  return !path.empty();
}

absl::Status NoMatch(const std::string& file, const pb::Spec& spec) {
  return absl::InvalidArgumentError(absl::StrCat(
      "the task wrote ", PathText(file), ", but no file that ",
      spec.group() != 0 ? "'return' names; correct that key, or add allow-empty = true"
                        : "--return names; correct the pattern, or discard such files with "
                          "--scratch"));
}

bool IsDeleted(std::string_view path, const std::vector<PathPattern>& globs) {
  for (bool is_folder = false; !path.empty(); path = FolderOf(path), is_folder = true) {
    if (AnyExcludes(globs, path, is_folder) || path.substr(path.rfind('/') + 1) == kBytecodeFolder)
      return true;
  }
  return false;
}

}  // namespace

ScratchFolder::~ScratchFolder() {
  if (!is_of_tool_ || keeping_.name.empty()) return;
  root()
      .Guard([this] {
        KeepFilesOfTool();
        return absl::OkStatus();
      })
      .IgnoreError();
  root().kept().Settle();
}

void ScratchFolder::KeepFilesOfTool() {
  keeping_.name = keeping_.tool_name;
  if (std::vector<FoundFile> found; is_labelled_ && Walk("", found)) {
    NoteMappedWrites();
    std::ranges::sort(found, {}, &FoundFile::path);
    Restore(found, {});
  } else {
    Reset();
  }
  KeepHome();
}

absl::Status ScratchFolder::Furnish(const Furnishing& common, const Furnishing* own,
                                    const ReturnPatterns& patterns, const TransferWatch& watch) {
  if (absl::Status made = MakeRoot(); !made.ok()) return made;
  return root().Guard([&] { return PlaceFiles(common, own, patterns, watch); },
                      FoldersOfSources({&common, own}));
}

absl::Status ScratchFolder::PlaceFiles(const Furnishing& common, const Furnishing* own,
                                       const ReturnPatterns& patterns, const TransferWatch& watch) {
  if (own != nullptr && !is_of_tool_ && std::exchange(is_labelled_, false))
    UnlabelSlot(folder_.path());
  DropUsedCopies();
  absl::Status placed = PlaceAll(common, false, watch);
  if (placed.ok() && own != nullptr) placed = PlaceAll(*own, true, watch);
  if (!placed.ok()) return placed;
  for (const auto* list : {&patterns.after_success, &patterns.after_failure}) {
    for (const PathPattern& pattern : *list) {
      placed.Update(MakeFolder(pattern.Folder()));
      const std::string literal = pattern.Literal();
      for (auto next = copies_.lower_bound(literal); next != copies_.end(); ++next) {
        auto& [file, copy] = *next;
        if (!file.starts_with(literal)) break;
        if (copy.IsHashed() || copy.entry.is_link() || !patterns.Selects(pattern, file, false))
          continue;
        placed.Update(copy.Hash(JoinPath(path(), file), watch));
      }
    }
  }
  return placed;
}

// A tool's own files are older than its task, so its label keeps its time.
void ScratchFolder::Begin(Keeping keeping) {
  if (!keeping_.tool_name.empty()) keeping.tool_name = keeping_.tool_name;
  keeping_ = std::move(keeping);
  if (!keeping_.home.empty()) folder_.Make().IgnoreError();  // The label needs a place.
  if (keeping_.name.empty() || folder_.path().empty() || (is_of_tool_ && is_labelled_)) return;
  LabelSlot(folder_.path(), is_of_tool_ ? keeping_.tool_name : keeping_.name, keeping_.home);
  is_labelled_ = true;
}

std::shared_ptr<void> ScratchFolder::OnToolReady(bool lists_files) {
  std::vector<FoundFile> found;
  if (lists_files) Walk("", found);
  for (const FoundFile& file : found) {
    if (S_ISDIR(file.stamp.mode) ||
        (!copies_.contains(file.path) && !AnyMatches(keeping_.checkpoints, file.path)))
      tool_files_.AddOfStart(file.path);
  }
  return tool_files_.NewProcess();
}

absl::Status ScratchFolder::MakeRoot() {
  made_folder_.reset();
  if (!folder_.path().empty() && access(path().c_str(), F_OK) != 0) Reset();
  if (absl::Status made = folder_.Make(); !made.ok()) return made;
  if (mkdir(path().c_str(), ACCESSPERMS) == 0) {
    default_mode_ = Stamp::Of(path()).mode & ACCESSPERMS;  // umask(2) is not thread-safe.
    chmod(path().c_str(), S_IRWXU);
    if (MappedWrites::AreUnrecordedIn(path())) mapped_writes_.emplace();
  } else if (errno != EEXIST) {
    return Error();
  }
  if (mkdir(temporary().c_str(), S_IRWXU) != 0) return errno == EEXIST ? absl::OkStatus() : Error();
  ruleset_.reset();
  return absl::OkStatus();
}

void ScratchFolder::ClearTemporary() {
  std::error_code error;
  const bool is_as_new = Stamp::OfName(AT_FDCWD, temporary().c_str()).mode == (S_IFDIR | S_IRWXU) &&
                         std::filesystem::is_empty(temporary(), error);
  if (is_as_new || is_of_tool_) return;
  if (ruleset_ == nullptr) return RemoveTree(temporary());
  // A new folder would need a new ruleset, and a confined task cannot have replaced this one.
  chmod(temporary().c_str(), S_IRWXU);
  for (const std::string& entry : PathsIn(temporary())) RemoveTree(entry);
}

std::shared_ptr<const Ruleset> ScratchFolder::RulesetFor(const std::string& owner,
                                                         std::vector<std::string> trees) {
  trees.insert(trees.end(), {path(), temporary()});
  if (ruleset_ == nullptr || !ruleset_->status().ok() || trees != trees_) {
    trees_ = std::move(trees);
    ruleset_ = root().confinement()->RulesetOf(owner, trees_);
  }
  return ruleset_;
}

// A tool's last task has had no Clear, and neither has a task that could not start.
void ScratchFolder::DropUsedCopies() {
  const bool is_checked = std::exchange(is_checked_, false) || !is_of_tool_;
  if (!is_checked) NoteMappedWrites();
  for (auto next = copies_.begin(); next != copies_.end();) {
    const auto entry = next++;
    SentCopy& copy = entry->second;
    if (!copy.is_own && (is_checked || IsIntact(copy))) continue;
    const std::string whole = JoinPath(path(), entry->first);
    is_changed_by_tool_ = is_changed_by_tool_ || !copy.is_own;
    if (!IsUnchangedCopy(copy, whole, Stamp::OfName(AT_FDCWD, whole.c_str()))) {
      KeepOrDelete(entry->first);
    } else if (copy.is_own && is_of_tool_) {
      KeepSpare(whole, std::move(copy));
    }
    unlink(whole.c_str());
    copies_.erase(entry);
  }
}

// Outdates the stamps of the copies that a task may have written, as a recorded write does.
void ScratchFolder::NoteMappedWrites() {
  if (!mapped_writes_.has_value()) return;
  for (auto& [name, copy] : copies_) {
    const bool may_be_mapped = is_of_tool_ && S_ISREG(copy.stamp.mode);
    if (may_be_mapped && MappedWrites::IsOpenForWriting(JoinPath(path(), name)))
      copy.stamp.changed_s = 0;
  }
  for (const std::string& written : mapped_writes_->TakeWritten()) {
    const auto copy = copies_.find(written.substr(path().size() + 1));
    if (copy == copies_.end()) continue;
    copy->second.stamp.changed_s = 0;
    if (is_of_tool_) mapped_writes_->Watch(written);  // It stays if its bytes are unchanged.
  }
}

bool ScratchFolder::CheckCommonCopies() {
  is_checked_ = false;
  root()
      .Guard([this] {
        NoteMappedWrites();
        is_checked_ = !is_changed_by_tool_ && std::ranges::all_of(copies_, [this](auto& entry) {
          return entry.second.is_own || IsIntact(entry.second);
        });
        return absl::OkStatus();
      })
      .IgnoreError();
  is_changed_by_tool_ = !is_checked_;
  return is_checked_;
}

// Python rewrites its outdated bytecode, which changes no result.
bool ScratchFolder::IsIntact(SentCopy& copy) const {
  if (copy.entry.is_folder() || FolderOf(copy.entry.path()).ends_with(kBytecodeFolder)) return true;
  const std::string whole = JoinPath(path(), copy.entry.path());
  return copy.KeepsData(whole, Stamp::OfName(AT_FDCWD, whole.c_str()));
}

absl::Status ScratchFolder::PlaceAll(const Furnishing& files, bool is_own,
                                     const TransferWatch& watch) {
  std::set<std::string_view> links;
  for (const pb::FileEntry& folder : files.folders) {
    if (!folder.is_link()) continue;
    if (absl::Status placed = PlaceLink(folder); !placed.ok()) return placed;
    links.insert(folder.path());
  }
  for (const Source& source : files.sources) {
    if (IsWithinAny(source.entry.path(), links)) continue;
    const auto kept = copies_.find(source.entry.path());
    if (!is_own && kept != copies_.end() && !kept->second.IsOutdated(source)) continue;
    if (kept != copies_.end()) {
      copies_.erase(kept);
    } else if (is_of_tool_ && !source.entry.is_folder()) {
      KeepOrDelete(source.entry.path());
      tool_files_.Forget(source.entry.path());
    }
    if (absl::Status placed = Place(source, is_own, watch); !placed.ok()) return placed;
  }
  for (const pb::FileEntry& folder : files.folders) {
    if (!folder.is_link()) chmod(JoinPath(path(), folder.path()).c_str(), folder.mode() | S_IRWXU);
  }
  return absl::OkStatus();
}

absl::Status ScratchFolder::Place(const Source& source, bool is_own, const TransferWatch& watch) {
  if (absl::Status goes_on = watch({}); !goes_on.ok()) return goes_on;
  const pb::FileEntry& entry = source.entry;
  const std::string_view folder = entry.is_folder() ? entry.path() : FolderOf(entry.path());
  if (absl::Status made = MakeFolder(folder); !made.ok()) return made;
  if (entry.is_executable() && ForbidsPrograms(path())) {
    return absl::UnavailableError(absl::StrCat("cannot send the program ", PathText(entry.path()),
                                               " to ", PathText(folder_.root().cache()),
                                               ", which is mounted with noexec; choose another "
                                               "directory with --cache DIR or $FANMILL_CACHE"));
  }
  const std::string to = JoinPath(path(), entry.path());
  if (is_own && source.may_be_linked && link(source.path.c_str(), to.c_str()) == 0) {
    copies_.emplace(entry.path(), SentCopy{.entry = entry, .is_own = true});
    return absl::OkStatus();
  }
  std::optional<SentCopy> spare = TakeSpare(entry, to);
  SentCopy copy = spare.value_or(SentCopy{entry});
  copy.is_own = is_own;
  if (!entry.is_folder() && !spare.has_value()) {
    RemoveTree(to);
    absl::Status copied = copy.Write(source, to, folder_.root(), watch);
    if (!copied.ok()) unlink(to.c_str());
    if (!copied.ok()) return copied;
  }
  if (!entry.is_folder() && mapped_writes_.has_value()) mapped_writes_->Watch(to);
  copies_.emplace(entry.path(), std::move(copy));
  return absl::OkStatus();
}

absl::Status ScratchFolder::PlaceLink(const pb::FileEntry& link) {
  if (absl::Status made = MakeFolder(FolderOf(link.path())); !made.ok()) return made;
  const std::string to = JoinPath(path(), link.path());
  RemoveTree(to);
  if (symlink(link.content().name().c_str(), to.c_str()) != 0) return Error();
  copies_.insert_or_assign(link.path(), SentCopy{.entry = link, .is_own = true});
  return absl::OkStatus();
}

// Many tasks of a tool may name the same large file, so the slot keeps one that has come twice.
void ScratchFolder::KeepSpare(const std::string& from, SentCopy copy) {
  if (seen_contents_.size() == kSeenContentsMax) seen_contents_.clear();
  if (copy.stamp.size < kSpareBytesMin || !copy.IsHashed() ||
      seen_contents_.insert(copy.entry.content().name()).second)
    return;
  const Stamp now = Stamp::OfName(AT_FDCWD, from.c_str());
  std::string to = absl::StrCat(folder_.path(), "/spare-", now.inode);
  if (now != copy.stamp || !copy.KeepsData(from, now) || rename(from.c_str(), to.c_str()) != 0)
    return;
  spares_.emplace_back(std::move(to), std::move(copy));
  if (spares_.size() <= kSparesMax) return;
  unlink(spares_.front().first.c_str());
  spares_.pop_front();
}

std::optional<SentCopy> ScratchFolder::TakeSpare(const pb::FileEntry& entry,
                                                 const std::string& to) {
  const auto spare = std::ranges::find_if(spares_, [&entry](const auto& kept) {
    const pb::FileEntry& had = kept.second.entry;
    return AreEqual(had.content(), entry.content()) && had.mode() == entry.mode();
  });
  if (spare == spares_.end() || rename(spare->first.c_str(), to.c_str()) != 0) return std::nullopt;
  SentCopy copy = std::move(spare->second);
  spares_.erase(spare);
  const Stamp before = std::exchange(copy.stamp, Stamp::Of(to));
  return copy.stamp.HasDataOf(before) ? std::optional(copy) : std::nullopt;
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

absl::Status ScratchFolder::Clear(const pb::Spec& spec, const ReturnPatterns& patterns,
                                  bool has_succeeded, Returned& returned) {
  ClearTemporary();
  return root().Guard([&] { return TakeFiles(spec, patterns, has_succeeded, returned); });
}

absl::Status ScratchFolder::TakeFiles(const pb::Spec& spec, const ReturnPatterns& patterns,
                                      bool has_succeeded, Returned& returned) {
  NoteMappedWrites();
  std::vector<FoundFile> found;
  if (!Walk("", found)) {
    const bool is_gone = errno == ENOENT && spec.files().returns_all();
    const std::string why = ErrorText(errno);
    Reset();
    return !has_succeeded || patterns.after_success.empty() || is_gone
               ? absl::OkStatus()
               : CannotReturn(".", "the task's folder is unreadable: " + why);
  }
  std::ranges::sort(found, {}, &FoundFile::path);
  const pb::Files& files = spec.files();
  if (is_of_tool_) tool_files_.SetApart(path(), copies_, patterns, files.returns_all(), found);
  const mode_t task_mode = spec.has_umask() ? ACCESSPERMS & ~spec.umask() : default_mode_;
  const EndedFolder ended{path(), found, copies_, default_mode_, task_mode, files.returns_all()};
  absl::Status taken = TakeReturned(ended, patterns, has_succeeded, returned);
  const bool needs_match = has_succeeded && taken.ok() && !patterns.after_success.empty() &&
                           !files.returned().empty() && !files.returns_all() && !files.discards();
  const std::string missed = needs_match && returned.list.files().empty()
                                 ? FirstLikelyResult(ended, patterns, keeping_.checkpoints)
                                 : "";
  if (!missed.empty()) {
    returned.Clear();
    taken = NoMatch(missed, spec);
    taken.Update(TakeReturned(ended, patterns, false, returned));
  }
  if (!keeping_.name.empty() && !returned.list.files().empty()) returned.KeepAs(keeping_.name);
  // The other files of a stage's success are temporary by the stage's definition.
  const bool is_temporary = spec.group() != 0 && has_succeeded && taken.ok();
  const std::string name = keeping_.name;
  if (is_temporary) keeping_.name.clear();
  Restore(found, returned.list);
  keeping_.name = name;
  return taken;
}

void ScratchFolder::KeepHome() {
  if (!keeping_.name.empty())
    has_kept_ |= KeepContainerHome(folder_.root().kept(), keeping_.home, keeping_.name);
}

bool ScratchFolder::Walk(const std::string& folder, std::vector<FoundFile>& found) const {
  const std::string whole = JoinPath(path(), folder);
  const mode_t mode = Stamp::OfName(AT_FDCWD, whole.c_str()).mode;
  if (!S_ISDIR(mode)) return false;
  if ((mode & S_IRWXU) != S_IRWXU) chmod(whole.c_str(), mode | S_IRWXU);
  DIR* const directory = opendir(whole.c_str());
  if (directory == nullptr) return false;
  std::vector<std::string> folders;
  while (const dirent* const entry = readdir(directory)) {
    const std::string_view name = entry->d_name;
    if (name == "." || name == "..") continue;
    found.push_back({JoinPath(folder, name), Stamp::OfName(dirfd(directory), entry->d_name)});
    if (S_ISDIR(found.back().stamp.mode)) folders.push_back(found.back().path);
  }
  closedir(directory);
  return std::ranges::all_of(folders, [&](const std::string& below) { return Walk(below, found); });
}

// `found` is sorted, so the files of a folder come after it.
void ScratchFolder::Restore(const std::vector<FoundFile>& found, const pb::FileList& returned) {
  SentCopies kept;
  for (const FoundFile& file : found | std::views::reverse) {
    const std::string whole = JoinPath(path(), file.path);
    auto copy = copies_.extract(file.path);
    if (file.is_in_use) continue;
    if (S_ISDIR(file.stamp.mode)) {
      if (!tool_files_.IsOfStart(file.path)) rmdir(whole.c_str());  // A common file keeps it too.
    } else if (copy && !copy.mapped().is_own && file.stamp == copy.mapped().stamp &&
               copy.mapped().KeepsData(whole, file.stamp)) {
      kept.insert(kept.begin(), std::move(copy));
    } else if (keeping_.name.empty() ||
               (saved_.contains(file.path) && saved_[file.path] == file.stamp) ||
               std::ranges::binary_search(returned.files(), file.path, {}, &pb::FileEntry::path)) {
      unlink(whole.c_str());
    } else if (copy && IsUnchangedCopy(copy.mapped(), whole, file.stamp)) {
      if (copy.mapped().is_own && is_of_tool_) KeepSpare(whole, std::move(copy.mapped()));
      unlink(whole.c_str());
    } else {
      KeepOrDelete(file.path);
    }
  }
  copies_ = std::move(kept);
  saved_.clear();
}

void ScratchFolder::KeepOrDelete(const std::string& file) {
  const std::string whole = JoinPath(path(), file);
  const bool is_kept = !keeping_.name.empty() && !IsDeleted(file, keeping_.deleted) &&
                       folder_.root().kept().Move(whole, keeping_.name, file);
  has_kept_ |= is_kept;
  if (!is_kept) unlink(whole.c_str());
}

void ScratchFolder::Reset() {
  root()
      .Guard([this] {
        if (std::exchange(is_labelled_, false)) SalvageSlot(root().kept(), folder_.path());
        return absl::OkStatus();
      })
      .IgnoreError();
  folder_.Remove();
  copies_.clear();
  spares_.clear();
}

absl::Status ScratchFolder::Error() const { return folder_.root().Error(errno); }

}  // namespace fanmill
