#include "lib/software/members.h"

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/files/paths.h"
#include "lib/os/process.h"

namespace fanmill {
namespace fs = std::filesystem;

void TarList::Add(const std::string& path, const std::string& name) {
  const std::string source = RealPath(path);
  const auto known = names_.find(source);
  if (known == names_.end()) return AddEntry({name, source, Stamp::Of(source)});
  if (known->second == name) return;
  Stamp link;
  link.mode = S_IFLNK;
  members_.push_back(
      {name, source, link,
       fs::path("/" + known->second).lexically_relative(fs::path("/" + name).parent_path())});
}

void TarList::AddEntry(const TarMember& member) {
  if (!status_.ok()) return;
  const mode_t mode = member.stamp.mode;
  if (!S_ISLNK(mode) && !S_ISREG(mode) && !S_ISDIR(mode)) return;
  names_.emplace(member.source, member.name);
  if (S_ISLNK(mode)) return links_.push_back(member);
  if (!member.name.empty()) members_.push_back(member);
  if (members_.size() > kTarMembersMax) {
    status_ = absl::InvalidArgumentError(
        absl::StrCat("it has more than ", kTarMembersMax,
                     " files; remove data, and links to data, such as ", PathText(member.name)));
  }
  if (!S_ISDIR(mode)) return;
  if (access(member.source.c_str(), R_OK | X_OK) != 0) {
    const std::string why = ErrorText(errno);
    status_ = absl::InvalidArgumentError(
        absl::StrCat("cannot read ", PathText(member.source), ": ", why));
  }
  status_.Update(watch_({}));
  for (const std::string& path : PathsIn(member.source)) {
    const TarMember entry{JoinPath(member.name, BaseName(path)), path,
                          Stamp::OfName(AT_FDCWD, path.c_str())};
    if (BaseName(path) != "__pycache__" && !skips_(entry)) AddEntry(entry);
  }
}

absl::StatusOr<TarMembers> TarList::Take() {
  for (; !links_.empty(); links_.pop_front()) ResolveLink(links_.front());
  if (!status_.ok()) return status_;
  std::ranges::sort(members_, {}, &TarMember::name);
  return std::exchange(members_, {});
}

void TarList::ResolveLink(TarMember link) {
  std::error_code error;
  const std::string text = fs::read_symlink(link.source, error);
  const std::string target = RealPath(link.source);
  const mode_t mode = Stamp::Of(target).mode;
  const auto next = names_.find((fs::path(FolderOf(link.source)) / text).lexically_normal());
  const bool stays_right = next != names_.end() && PathBehindLink(link.name, text) == next->second;
  const bool has_target = (S_ISREG(mode) || S_ISDIR(mode)) &&
                          (names_.contains(target) || !IsWithin(link.source, target));
  if (has_target && !stays_right) return Add(target, link.name);
  link.text = text;
  members_.push_back(std::move(link));
}

std::string RealPath(const std::string& path) {
  std::error_code error;
  return fs::canonical(path, error);
}

std::string_view BaseName(std::string_view path) { return path.substr(path.rfind('/') + 1); }

std::string ReadStart(const std::string& path, size_t bytes_max) {
  const FileDescriptor file(open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  std::string text(std::min<uint64_t>(Stamp::Of(file.get()).size, bytes_max), '\0');
  return ReadAllAt(file.get(), text, 0) ? text : "";
}

}  // namespace fanmill
