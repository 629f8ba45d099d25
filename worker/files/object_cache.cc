#include "worker/files/object_cache.h"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <functional>
#include <memory>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "lib/os/process.h"
#include "lib/remote/object_transfer.h"
#include "lib/transfer/file_fault.h"
#include "lib/transfer/pieces.h"

namespace fanmill {
namespace {

constexpr int64_t kIntactEntryNs = 1'000'000'000'000'000'000;
constexpr size_t kSeenObjectsMax = 100'000;
constexpr Duration kAwaitOtherDownload = Millis(5);

}  // namespace

absl::StatusOr<bool> ObjectCache::Locate(const ObjectStore& store, const std::string& endpoint,
                                         Use use, const TransferWatch& watch, Source& source) {
  const pb::Object& object = source.entry.object();
  const std::string& path = source.entry.path();
  const RemoteFolder* const folder = RemoteFolderOf(store.remotes(), path);
  if (folder == nullptr) return absl::InvalidArgumentError("the task's list of files is invalid");
  const std::string entry =
      EntryOf(object.content().name().empty()
                  ? absl::StrCat(endpoint, "\n", UrlOf(*folder, path), "\n", object.time_s())
                  : object.content().name(),
              object.content().size());
  absl::StatusOr<bool> is_new = Pin(store, entry, watch, source);
  if (!is_new.ok() || use == Use::kAhead) return is_new;
  const Seen seen = Note(entry, Seen::kUsed);
  const bool leaves =
      use == Use::kOwn && object.content().size() >= moved_bytes_min_ && seen != Seen::kUsed;
  if (leaves) unlink(entry.c_str());
  source.kind = Source::Kind::kCached;
  source.stamp = Stamp::Of(source.path);
  source.may_be_moved = leaves && source.stamp.links == 1;
  return *is_new || seen == Seen::kDownloaded;
}

// Returns true after a download.
absl::StatusOr<bool> ObjectCache::Pin(const ObjectStore& store, const std::string& entry,
                                      const TransferWatch& watch, const Source& source) {
  if (mkdir(limit_.folder().c_str(), S_IRWXU) != 0 && errno != EEXIST) return root_.Error(errno);
  std::unique_ptr<PartialFile> lock;
  while (!(lock = PartialFile::TryCreate(AT_FDCWD, entry + kPartSuffix, S_IRUSR | S_IWUSR))) {
    if (errno != EWOULDBLOCK) return root_.Error(errno);
    if (absl::Status goes_on = watch({}); !goes_on.ok()) return goes_on;
    WaitFor(kAwaitOtherDownload);
  }
  if (link(entry.c_str(), source.path.c_str()) == 0) {
    const Stamp stamp = Stamp::Of(source.path);
    if (stamp.size == source.entry.object().content().size() && stamp.modified_ns == kIntactEntryNs)
      return false;
    unlink(entry.c_str());
    unlink(source.path.c_str());
  }
  const absl::Status fetched = FetchObject(store, source.entry, source.path, watch);
  if (!fetched.ok()) return FaultOf(fetched) == FileFault::kTarget ? root_.Error(ENOSPC) : fetched;
  Note(entry, Seen::kDownloaded);
  Add(source.path, entry);
  return true;
}

// A file with a further link may belong to the user.
void ObjectCache::Keep(const std::string& path, const pb::Content& content) {
  if (IsInline(content) || Stamp::Of(path).links != 1 || !limit_.HasRoomAhead(content.size()))
    return;
  mkdir(limit_.folder().c_str(), S_IRWXU);
  Add(path, EntryOf(content.name(), content.size()));
}

void ObjectCache::Add(const std::string& path, const std::string& entry) {
  const FileDescriptor file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (SetModified(file.get(), kIntactEntryNs) && link(path.c_str(), entry.c_str()) == 0)
    limit_.CountAdded(Stamp::Of(file.get()).size);
}

std::string ObjectCache::EntryOf(const std::string& name, uint64_t size) const {
  static const uint64_t boot = BootId() != 0 ? BootId() : RandomId();
  return absl::StrCat(limit_.folder(), "/",
                      absl::BytesToHexString(Sha256(absl::StrCat(boot, " ", name))), "-", size);
}

ObjectCache::Seen ObjectCache::Note(const std::string& entry, Seen now) {
  const std::lock_guard lock(mutex_);
  if (seen_.size() == kSeenObjectsMax) seen_.clear();
  Seen& seen = seen_[std::hash<std::string>()(entry)];
  return std::exchange(seen, std::max(seen, now));
}

}  // namespace fanmill
