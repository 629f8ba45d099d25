#include "lib/software/pack_cache.h"

#include <sys/file.h>

#include <algorithm>
#include <cerrno>
#include <tuple>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "lib/files/paths.h"
#include "lib/os/own_directory.h"
#include "lib/os/process.h"
#include "lib/transfer/partial_file.h"
#include "lib/transfer/pieces.h"

namespace fanmill {

bool IsCacheEntry(const std::string& path, size_t digits) {
  const std::string_view name = BaseName(path);
  return std::min(name.find_first_not_of("0123456789abcdef"), name.size()) == digits;
}

absl::Status PackCache::Open() {
  const DirectoryNames names = {"cache", "$FANMILL_CACHE"};
  absl::Status made = MakeOwnDirectory(std::string(FolderOf(folder_)), MadeFor::kAnything, names);
  if (made.ok()) made = MakeOwnDirectory(folder_, MadeFor::kAnything, names);
  if (!made.ok()) return absl::UnavailableError(made.message());
  lock_ = std::make_shared<const FileDescriptor>(open(folder_.c_str(), O_RDONLY | O_CLOEXEC));
  while (flock(lock_->get(), LOCK_SH) != 0 && errno == EINTR) continue;
  return absl::OkStatus();
}

std::string PackCache::PathFor(std::span<const TarMember> members, const std::string& kind) const {
  const std::string nul(1, '\0');
  std::string facts = absl::StrCat(BootId(), " ", kind);
  for (const auto& [name, source, stamp, text] : members) {
    absl::StrAppend(&facts, nul, name, nul, source, nul, text.value_or(""), " ", stamp.mode);
    if (!S_ISREG(stamp.mode)) continue;
    absl::StrAppend(&facts, " ", stamp.inode, " ", stamp.size, " ", stamp.modified_ns, " ",
                    stamp.changed_s, " ", stamp.changed_ns, " ", stamp.is_young ? RandomId() : 0);
  }
  return JoinPath(folder_, absl::BytesToHexString(Sha256(facts)));
}

absl::Status PackCache::Provide(const std::string& path, const TransferWatch& watch,
                                absl::FunctionRef<absl::Status(int)> write) const {
  std::unique_ptr<PartialFile> partial;
  // The time of an entry is that of its last use.
  while (utimensat(AT_FDCWD, path.c_str(), nullptr, 0) != 0) {
    if (partial != nullptr) {
      absl::Status written = write(partial->fd());
      if (written.ok() && !partial->Rename(path)) return Error(ErrorText(errno));
      return absl::IsUnavailable(written) ? Error(written.message()) : written;
    }
    partial = PartialFile::TryCreate(AT_FDCWD, path + ".part", S_IRUSR | S_IWUSR);
    if (partial == nullptr && errno != EWOULDBLOCK) return Error(ErrorText(errno));
    if (partial == nullptr) WaitFor(Millis(10));
    if (absl::Status goes_on = watch({}); !goes_on.ok()) return goes_on;
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> PackCache::Text(
    const std::string& path, const TransferWatch& watch,
    absl::FunctionRef<absl::StatusOr<std::string>()> make) const {
  const absl::Status provided = Provide(path, watch, [&make](int fd) {
    const absl::StatusOr<std::string> text = make();
    return !text.ok() || WriteAll(fd, *text + "\n") ? text.status()
                                                    : absl::UnavailableError(ErrorText(errno));
  });
  if (!provided.ok()) return provided;
  const std::string text = ReadStart(path, SIZE_MAX);
  if (text.ends_with('\n')) return text.substr(0, text.size() - 1);
  unlink(path.c_str());
  return Error("an entry was deleted or damaged");
}

void PackCache::Trim() const {
  constexpr uint64_t kBytesMax = uint64_t{4} << 30;
  constexpr int64_t kHour = 3600, kWeek = kHour * 24 * 7;
  std::vector<std::tuple<int64_t, uint64_t, std::string>> entries;
  for (const std::string& path : PathsIn(folder_)) {
    const Stamp stamp = Stamp::Of(path);
    entries.emplace_back(time(nullptr) - stamp.modified_ns / 1'000'000'000, stamp.size, path);
  }
  std::ranges::sort(entries);
  for (uint64_t bytes = 0; const auto& [age, size, path] : entries) {
    bytes += size;
    if (age > (bytes > kBytesMax ? kHour : kWeek)) unlink(path.c_str());
  }
}

PackCache::Cleared PackCache::Clear() const {
  Cleared cleared;
  if (!CheckOwnDirectory(std::string(FolderOf(folder_))).ok()) return cleared;
  const FileDescriptor folder(open(folder_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  const bool is_unused = flock(folder.get(), LOCK_EX | LOCK_NB) == 0;
  for (const std::string& path : PathsIn(folder_)) {
    const uint64_t bytes = Stamp::Of(path).size;
    const bool is_gone = is_unused && IsCacheEntry(path) && unlink(path.c_str()) == 0;
    (is_gone ? cleared.freed_bytes : cleared.kept_bytes) += bytes;
  }
  return cleared;
}

absl::Status PackCache::Error(absl::string_view cause) const {
  return absl::UnavailableError(
      absl::StrCat("cannot keep the archives in ", PathText(folder_), ": ", cause,
                   "; free some space there, or choose another directory with $FANMILL_CACHE"));
}

}  // namespace fanmill
