// The part of TargetFolder that decides the fate of the file at a returned path. R186
#include <sys/xattr.h>

#include <algorithm>
#include <cerrno>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "lib/files/paths.h"
#include "lib/os/stamp.h"
#include "lib/transfer/parcel.h"
#include "lib/transfer/replacer.h"
#include "lib/transfer/target_folder.h"

namespace fanmill {
namespace {

bool IsOfTask(Mark mark) { return mark == Mark::kResult || mark == Mark::kUnfinished; }

}  // namespace

class TargetFolder::PlaceReplacer final : public Replacer {
 public:
  PlaceReplacer(TargetFolder& target, const std::string& base, uint64_t number)
      : Replacer(base, target.mutex_), target_(target), number_(number) {}

 private:
  absl::Status CheckRemoval(const std::string& path, const std::string& product) override {
    if (path == product || !target_.IsOfOtherTask(path, number_)) return absl::OkStatus();
    return target_.CannotWrite(product, IsWithin(path, product) ? EISDIR : ENOTDIR);
  }

  // A later file may be that of another task, which has reached it through a link.
  bool MayDelete(const std::string& path) override {
    const Stamp stamp = Stamp::OfName(AT_FDCWD, Whole(path).c_str());
    return !target_.IsAfterSubmit(stamp) &&
           IsOfTask(target_.MarkAt(Whole(path), path.substr(path.rfind('/') + 1), stamp));
  }

  bool IsLinkOfTask(const std::string&) override { return false; }

  void OnSetAside(const std::string& path, const std::string& new_path) override {
    const auto shown = [this](const std::string& below) {
      const std::string whole = Whole(below);
      const bool is_inside = IsWithin(whole, target_.real_path_);
      return PathText(!is_inside         ? whole
                      : target_.is_here_ ? whole.substr(target_.real_path_.size() + 1)
                                         : target_.path_ + whole.substr(target_.real_path_.size()));
    };
    if (target_.set_aside_++ == 0)
      target_.first_aside_ = absl::StrCat(shown(path), " as ", shown(new_path));
    const size_t store = new_path.find("replaced", new_path.find(".fanmill"));
    target_.aside_folders_.insert(shown(new_path.substr(0, new_path.find('/', store))));
  }

  TargetFolder& target_;
  const uint64_t number_;
};

TargetFolder::Fate TargetFolder::FateOf(const pb::FileEntry& file, uint64_t number,
                                        const Place& place, const std::string& suffix) {
  if (!marks_) return Fate::kReplaced;
  const Stamp old = Stamp::OfName(place.folder.get(), (place.name + suffix).c_str());
  if (old.mode == 0) return Fate::kReplaced;
  if (S_ISDIR(old.mode)) return Fate::kCleared;
  const std::string whole = JoinPath(place.base, place.below) + suffix;
  const bool was_sent = file.has_sent() && S_ISREG(old.mode);
  if (was_sent && HasContent(whole, file.sent())) return Fate::kReplaced;
  const Mark mark = MarkAt(whole, place.name, old);
  if (!suffix.empty()) return mark == Mark::kNone ? Fate::kCleared : Fate::kReplaced;
  if (mark == Mark::kUnfinished || (mark != Mark::kNone && WriterOf(file.path()) == number))
    return Fate::kReplaced;
  // The result of another batch also counts as an edit of a sent file.
  if (was_sent && is_origin_) return Fate::kStays;
  if (IsAfterSubmit(old) && (mark == Mark::kNone || next_mark_ == Mark::kUnfinished))
    return Fate::kStays;
  return IsOfTask(mark) ? Fate::kReplaced : Fate::kCleared;
}

absl::Status TargetFolder::Clear(const Place& place, const std::string& suffix, uint64_t number) {
  return PlaceReplacer(*this, place.base, number).Clear(place.below + suffix);
}

absl::Status TargetFolder::MakeFolderOf(Place& place, const std::string& path, uint64_t number) {
  int error = OpenFolderOf(place);
  if (error == ENOTDIR && marks_) {
    absl::Status cleared = PlaceReplacer(*this, place.base, number).ClearFolders(place.below);
    if (!cleared.ok()) return cleared;
    error = OpenFolderOf(place);
  }
  // WriteDraft reports a link for each file behind it.
  const bool is_folder = place.name == std::string_view(".");
  return error == 0 || (error == ELOOP && is_folder) ? absl::OkStatus() : CannotWrite(path, error);
}

Mark TargetFolder::MarkAt(const std::string& path, const std::string& name, const Stamp& stamp) {
  if (S_ISREG(stamp.mode)) return marks_->Find(path, name);
  const bool is_returned =
      S_ISLNK(stamp.mode) && stamp.modified_ns % 1'000'000'000 == kReturnedLinkNs;
  return is_returned ? Mark::kResult : Mark::kNone;
}

bool TargetFolder::IsAfterSubmit(const Stamp& stamp) const {
  return stamp.changed_s * 1'000'000 + stamp.changed_ns / 1000 > submitted_us_;
}

// A class of users that could read the old file may also run the new one.
mode_t TargetFolder::LimitOfMode(const struct stat& old) {
  if (!S_ISREG(old.st_mode)) return ACCESSPERMS;
  return S_IRWXU | (old.st_mode & (S_IRWXG | S_IRWXO)) | (old.st_mode & (S_IRGRP | S_IROTH)) >> 2;
}

// With an ACL, the bits of the group are only a mask.
mode_t TargetFolder::InheritGroup(int fd, const std::string& old_path, const struct stat& old) {
  constexpr char kAcl[] = "system.posix_acl_access";
  const mode_t limit = LimitOfMode(old);
  const mode_t as_others = (limit & S_IRWXO) << 3;
  if ((limit & S_IRWXG & ~as_others) == 0) return limit;
  std::string acl(4096, '\0');
  const ssize_t size = getxattr(old_path.c_str(), kAcl, acl.data(), acl.size());
  const bool is_same = fchown(fd, static_cast<uid_t>(-1), old.st_gid) == 0 &&
                       (size <= 0 || fsetxattr(fd, kAcl, acl.data(), size, 0) == 0);
  return is_same ? limit : limit & (~mode_t{S_IRWXG} | as_others);
}

std::string TargetFolder::SetAsideText() const {
  if (set_aside_ == 0) return "";
  if (set_aside_ == 1) return "a returned file has replaced yours; kept " + first_aside_;
  return absl::StrCat("returned files have replaced ", set_aside_, " of yours; kept those in ",
                      absl::StrJoin(aside_folders_, ", "), ", such as ", first_aside_);
}

}  // namespace fanmill
