#include "worker/files/host_cache.h"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <memory>
#include <system_error>
#include <tuple>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "lib/files/paths.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/software/pack_cache.h"
#include "lib/transfer/parcel.h"
#include "lib/transfer/pieces.h"
#include "worker/files/cached_trees.h"

namespace fanmill {
namespace {

constexpr size_t kFetchedAtOnceMax = 32;  // Each has two descriptors.
constexpr size_t kCheckedMax = 4 * kFilesPerListMax;
constexpr Duration kAwaitOtherFetch = Millis(5);
constexpr uint64_t kPackingOfLinkMax = 8;  // Above it, the processors decide a download's time.
constexpr uint64_t kEntriesMax = 4 * kFilesPerListMax;

// A confined task may change an entry through a link, so its owner shares none. R302
std::string KeyOf(const pb::Spec& spec, const pb::Content& content) {
  const std::string name =
      spec.is_confined() ? Sha256(spec.owner()) + content.name() : content.name();
  return absl::StrCat(absl::BytesToHexString(Sha256(name)), "-", content.size());
}

// Such a file is fetched alone, so that it has the same name in the downloads of all workers.
bool IsLarge(const pb::FileEntry& file) { return !IsInline(IndexOf(file.content())); }

// A small entry counts as a share of the cache, which limits the number of entries.
uint64_t WeightOf(uint64_t bytes, uint64_t bytes_max) {
  return std::max(bytes, bytes_max / kEntriesMax);
}

}  // namespace

struct HostCache::Request {
  Peers& peers;
  const Errand& errand;
  bool is_ahead;
  WorkFolder& pins;
};

absl::Status HostCache::Locate(const pb::FileList& list, const std::string& origin, Peers& peers,
                               const Errand& errand, bool is_ahead, Furnishing& found) {
  const Request request{peers, errand, is_ahead, found.pins};
  found.folders = list.folders();
  found.sources.reserve(list.files().size());
  std::vector<Source*> missing;
  for (const pb::FileEntry& entry : list.files()) {
    Source& source = found.sources.emplace_back(Source{entry});
    if (IsInline(entry.content())) {
      errand.bytes.set_fetched(errand.bytes.fetched() + entry.content().size());
      continue;
    }
    const absl::StatusOr<bool> is_here = UseOriginal(request, origin, source);
    if (!is_here.ok()) return is_here.status();
    if (!*is_here) missing.push_back(&source);
  }
  if (missing.empty()) return absl::OkStatus();
  if (absl::Status made = found.pins.Make(); !made.ok()) return made;
  if (mkdir(folder_.c_str(), S_IRWXU) != 0 && errno != EEXIST) return root_.Error(errno);
  std::ranges::reverse(missing);
  while (!missing.empty()) {
    if (absl::Status fetched = FetchSome(request, missing); !fetched.ok()) return fetched;
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> HostCache::UseOriginal(const Request& request, const std::string& origin,
                                            Source& source) {
  if (origin.empty() || request.errand.spec.is_confined()) return false;  // R302
  source.path = JoinPath(origin, source.entry.path());
  const Stamp stamp = Stamp::Of(source.path);
  if (stamp.size != source.entry.content().size() ||
      stamp.modified_ns != source.entry.modified_ns()) {
    return false;
  }
  source.kind = Source::Kind::kOriginal;
  absl::StatusOr<bool> is_right = Check(source.path, request.errand, source);
  pb::FileBytes& bytes = request.errand.bytes;
  if (is_right.value_or(false)) bytes.set_in_place(bytes.in_place() + stamp.size);
  return is_right;
}

absl::StatusOr<bool> HostCache::UseEntry(const Request& request, Source& source) {
  const std::string key = KeyOf(request.errand.spec, source.entry.content());
  const std::string entry = JoinPath(folder_, key);
  source.kind = Source::Kind::kCached;
  source.path = JoinPath(request.pins.path(), key);
  source.may_be_linked = request.errand.spec.drops_values() && source.entry.mode() == S_IRUSR;
  const bool is_new_pin = link(entry.c_str(), source.path.c_str()) == 0;
  if (const int error = errno; !is_new_pin && access(source.path.c_str(), F_OK) != 0) {
    if (error == ENOENT && access(request.pins.path().c_str(), F_OK) == 0) return false;
    return root_.Error(error);
  }
  absl::StatusOr<bool> is_right = Check(key, request.errand, source);
  if (!is_right.ok()) return is_right;
  if (!*is_right) {
    unlink(entry.c_str());
    unlink(source.path.c_str());
    return false;
  }
  request.peers.Offer(source.entry.content(), entry);
  const std::lock_guard lock(mutex_);
  Checked& checked = checked_[key];
  checked.stamp = source.stamp;
  checked.key = key;
  pb::FileBytes& bytes = request.errand.bytes;
  if (!request.is_ahead && std::exchange(checked.is_unused, false)) {
    bytes.set_fetched(bytes.fetched() + source.stamp.size - checked.peer_bytes);
    bytes.set_from_peers(bytes.from_peers() + checked.peer_bytes);
  } else {
    bytes.set_cached(bytes.cached() + source.stamp.size);
  }
  return true;
}

// Takes files from the end of `missing`. One that another thread or worker is fetching stays there.
absl::Status HostCache::FetchSome(const Request& request, std::vector<Source*>& missing) {
  const FileDescriptor folder(open(folder_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (folder.get() < 0) return root_.Error(errno);
  std::vector<Source*> later;
  std::vector<Fetch> fetches;
  for (; !missing.empty() && fetches.size() < kFetchedAtOnceMax; missing.pop_back()) {
    Source& source = *missing.back();
    if (!fetches.empty() && (IsLarge(source.entry) || IsLarge(*fetches.back().file))) break;
    const absl::StatusOr<bool> is_cached = UseEntry(request, source);
    if (!is_cached.ok()) return is_cached.status();
    if (*is_cached) continue;
    later.push_back(&source);
    const std::string key = KeyOf(request.errand.spec, source.entry.content());
    auto partial = PartialFile::TryCreate(folder.get(), key + kPartSuffix, S_IRUSR | S_IWUSR);
    if (partial == nullptr && errno != EWOULDBLOCK) return root_.Error(errno);
    if (partial == nullptr || faccessat(folder.get(), key.c_str(), F_OK, 0) == 0) continue;
    fetches.push_back({&source.entry, key, std::move(partial)});
  }
  missing.insert(missing.end(), later.rbegin(), later.rend());
  if (!fetches.empty()) return Download(request, fetches);
  if (!later.empty()) {
    WaitFor(kAwaitOtherFetch);
    request.errand.AddLinkTime(later.front()->entry.content().size(), kAwaitOtherFetch);
  }
  return request.errand.watch({});
}

absl::Status HostCache::Download(const Request& request, std::vector<Fetch>& fetches) {
  std::vector<WantedFile> wanted;
  uint64_t bytes = 0;
  uint64_t dense_bytes = 0;
  for (const Fetch& fetch : fetches) {
    wanted.push_back({fetch.file, JoinPath(folder_, fetch.key)});
    bytes += fetch.file->content().size();
    if (!fetch.file->is_sparse()) dense_bytes += fetch.file->content().size();
  }
  if (dense_bytes > FreeBytesAt(folder_)) return root_.Error(ENOSPC);
  Instant began = Now();  // It moves on by the time of the disk, which is not that of the link.
  const auto write = [&](size_t file, std::string_view piece, bool is_from_peer) {
    Fetch& fetch = fetches[file];
    if (is_from_peer) fetch.peer_bytes += piece.size();
    const Instant before = Now();
    if (!AppendBytes(fetch.partial->fd(), piece, fetch.file->is_sparse()))
      return root_.Error(errno);
    began += Now() - before;
    return absl::OkStatus();
  };
  uint64_t packed = 0;
  const TransferWatch watch = [&](const TransferNews& news) {
    packed += news.packed;
    return request.errand.watch(news);
  };
  absl::Status got = request.peers.Download(request.errand.batch, wanted, watch, write);
  if (packed >= bytes / kPackingOfLinkMax) request.errand.AddLinkTime(packed, Now() - began);
  if (!got.ok()) return got;
  for (const auto& [file, key, partial, peer_bytes] : fetches) {
    const std::string path = JoinPath(folder_, partial->name());
    fchmod(partial->fd(), S_IRUSR);
    SetModified(partial->fd(), file->modified_ns());
    Remember(key, {Stamp::Of(partial->fd()), key, true, peer_bytes});
    if (link(path.c_str(), JoinPath(request.pins.path(), key).c_str()) != 0 ||
        !partial->Rename(key)) {
      return root_.Error(errno);
    }
    CountAdded(file->content().size());
  }
  return absl::OkStatus();
}

// The entry's first use checks its hash, because a process of the task may still write to it. A
// file with a further link may belong to the user, and keeps its mode.
void HostCache::Keep(const pb::Spec& spec, const std::string& path, const pb::Content& content,
                     Peers& peers) {
  if (IsInline(content) || Stamp::Of(path).links != 1 || !HasRoomAhead(content.size())) return;
  const std::string entry = JoinPath(folder_, KeyOf(spec, content));
  mkdir(folder_.c_str(), S_IRWXU);
  if (chmod(path.c_str(), S_IRUSR) != 0 || link(path.c_str(), entry.c_str()) != 0) return;
  CountAdded(content.size());
  peers.Offer(content, entry);
}

void HostCache::CountAdded(uint64_t bytes) {
  const uint64_t weight = WeightOf(bytes, BytesMax());
  const std::lock_guard lock(mutex_);
  added_bytes_ += weight;
}

absl::StatusOr<bool> HostCache::Check(const std::string& name, const Errand& errand,
                                      Source& source) {
  const std::string key = KeyOf(errand.spec, source.entry.content());
  source.stamp = Stamp::Of(source.path);
  {
    const std::lock_guard lock(mutex_);
    const auto known = checked_.find(name);
    if (known != checked_.end() && known->second.key == key &&
        !(source.kind == Source::Kind::kOriginal && known->second.stamp.is_young) &&
        source.IsUnchanged(known->second.stamp)) {
      return true;
    }
  }
  pb::FileEntry hashed;
  const absl::Status read = Parcel().AddFile(source.path, errand.watch, hashed);
  if (absl::IsCancelled(read)) return read;
  if (!read.ok() || KeyOf(errand.spec, hashed.content()) != key ||
      !source.IsUnchanged(Stamp::Of(source.path)))
    return false;
  Remember(name, {source.stamp, key});
  return true;
}

void HostCache::Remember(const std::string& name, Checked checked) {
  const std::lock_guard lock(mutex_);
  if (checked_.size() >= kCheckedMax) checked_.clear();
  checked_[name] = std::move(checked);
}

// A new or deleted link sets an entry's ctime, which therefore is the time of its last use.
void HostCache::Trim(bool deletes_all) {
  // The entries make room for the kept files, which exist nowhere else. R291
  const uint64_t whole = deletes_all ? 0 : BytesMax();
  const uint64_t limit = whole - std::min(root_.kept().Bytes(), KeptShareOf(whole));
  const uint64_t free = FreeBytesAt(root_.cache());
  {
    // Other workers add entries too, so it looks again after some of its own.
    const std::lock_guard lock(mutex_);
    const uint64_t known = counted_bytes_.value_or(0) + added_bytes_;
    const uint64_t allowed = LimitWithin(known + free, limit);
    if (counted_bytes_.has_value() && added_bytes_ < allowed / 16 && known <= allowed) return;
    added_bytes_ = 0;
  }
  root_.kept().Expire();
  std::vector<std::tuple<int64_t, int64_t, uint64_t, std::string>> unpinned;
  uint64_t bytes = 0;
  std::error_code error;
  for (std::filesystem::directory_iterator next(folder_, error), end; !error && next != end;
       next.increment(error)) {
    struct stat status = {};
    if (!IsCacheEntry(next->path()) || lstat(next->path().c_str(), &status) != 0) continue;
    const uint64_t weight = WeightOf(static_cast<uint64_t>(status.st_size), whole);
    bytes += weight;
    if (status.st_nlink > 1) continue;
    unpinned.emplace_back(status.st_ctim.tv_sec, status.st_ctim.tv_nsec, weight, next->path());
  }
  for (const auto& [seal, size] : ListTrees(root_.cache())) {
    const Stamp stamp = Stamp::Of(seal);
    bytes += size;
    if (stamp.links == 1) unpinned.emplace_back(stamp.changed_s, stamp.changed_ns, size, seal);
  }
  std::ranges::sort(unpinned);
  const uint64_t most = LimitWithin(bytes + free, limit);
  const uint64_t aim = bytes > most ? most - most / 8 : most;
  for (const auto& [seconds, nanoseconds, size, path] : unpinned) {
    if (bytes <= aim) break;
    // The new file replaces a partial one whose writer is dead, and is deleted at once.
    const bool is_gone = path.ends_with(kPartSuffix)
                             ? PartialFile::TryCreate(AT_FDCWD, path, S_IRUSR | S_IWUSR) != nullptr
                         : path.ends_with(kSealSuffix) ? EvictTree(path)
                                                       : unlink(path.c_str()) == 0;
    if (is_gone) bytes -= size;
  }
  const std::lock_guard lock(mutex_);
  counted_bytes_ = bytes;
}

void HostCache::Recount() {
  {
    const std::lock_guard lock(mutex_);
    counted_bytes_.reset();
  }
  Trim();
}

bool HostCache::HasEntry(const pb::Spec& spec, const pb::Content& content) const {
  return access(JoinPath(folder_, KeyOf(spec, content)).c_str(), F_OK) == 0;
}

void HostCache::Remove(const pb::Spec& spec, const pb::Content& content) {
  const std::string key = KeyOf(spec, content);
  if (unlink(JoinPath(folder_, key).c_str()) != 0) return;
  const std::lock_guard lock(mutex_);
  checked_.erase(key);
  added_bytes_ -= std::min(added_bytes_, content.size());
}

bool HostCache::HasRoomAhead(uint64_t bytes) {
  return bytes <= BytesMax() / 2 && bytes <= FreeBytesAt(root_.cache()) / 4;
}

uint64_t HostCache::BytesMax() {
  const std::lock_guard lock(mutex_);
  if (bytes_max_ == 0)
    bytes_max_ = DefaultCacheLimit(root_.kept().Bytes() + FreeBytesAt(root_.cache()));
  return bytes_max_;
}

}  // namespace fanmill
