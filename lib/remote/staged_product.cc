#include "lib/remote/staged_product.h"

#include <condition_variable>
#include <mutex>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/files/paths.h"
#include "lib/os/clock.h"
#include "lib/remote/object_transfer.h"

namespace fanmill {
namespace {

constexpr Duration kDeleteStagingMax = Seconds(60);

struct LockedPaths {
  std::mutex mutex;
  std::condition_variable changed;
  std::set<std::string> paths;
};

LockedPaths& AllLockedPaths() {
  static auto* const all = new LockedPaths;
  return *all;
}

}  // namespace

PathLock::PathLock(std::string path) : path_(std::move(path)) {
  LockedPaths& all = AllLockedPaths();
  std::unique_lock lock(all.mutex);
  all.changed.wait(lock, [&] { return all.paths.insert(path_).second; });
}

PathLock::~PathLock() {
  LockedPaths& all = AllLockedPaths();
  const std::lock_guard lock(all.mutex);
  all.paths.erase(path_);
  all.changed.notify_all();
}

StagedProduct::StagedProduct(const ObjectStore& store, uint32_t batch, const pb::FileEntry& file,
                             const TransferWatch& watch)
    : store_(store), file_(file), watch_(watch) {
  if (const RemoteFolder* folder = RemoteFolderOf(store.remotes(), file.path()))
    staged_ = JoinPath(StagingOf(store.remotes(), *folder, batch), file.object().staged());
}

absl::StatusOr<bool> StagedProduct::IsPublishedAs(const ObjectFacts& present) const {
  if (!MayBe(present) || file_.object().is_labelled()) return MayBe(present);
  const absl::Status exists = CheckExists();
  if (exists.ok() || absl::IsDataLoss(exists)) return !exists.ok();
  return exists;
}

bool StagedProduct::Equals(const ObjectFacts& present) const {
  const pb::Content& content = file_.object().content();
  return present.size == content.size() && present.label.content == LabelOfContent(content);
}

absl::Status StagedProduct::CheckExists() const {
  const absl::Status found = store_.Stat(staged_, watch_).status();
  return absl::IsNotFound(found) ? IsLost() : found;
}

// Another reader may have moved it, or this one before an outage.
absl::Status StagedProduct::MoveTo(const std::string& path) const {
  const absl::Status moved = store_.Move(staged_, path, watch_);
  return absl::IsNotFound(moved) ? FindAt(path).status() : moved;
}

absl::StatusOr<ObjectFacts> StagedProduct::FindAt(const std::string& path) const {
  absl::StatusOr<ObjectFacts> present = store_.Stat(path, watch_);
  if (present.ok() ? !MayBe(*present) : absl::IsNotFound(present.status())) return IsLost();
  return present;
}

bool StagedProduct::MayBe(const ObjectFacts& present) const {
  const pb::Object& object = file_.object();
  return present.size == object.content().size() && present.time_s >= object.time_s() &&
         (!object.is_labelled() || Equals(present));
}

// A reader with the wrong endpoint has lost nothing.
absl::Status StagedProduct::IsLost() const {
  const RemoteFolder& folder = *RemoteFolderOf(store_.remotes(), file_.path());
  if (absl::Status readable = store_.CheckReadable(folder, watch_); !readable.ok()) return readable;
  return absl::DataLossError(absl::StrCat(
      "the product ", PathText(file_.path()), " is lost: its staged object is gone, and ",
      PathText(UrlOf(folder, file_.path())), " is missing or was replaced; run the task again"));
}

// The number hides the ending, by which other programs may select all objects below the prefix.
absl::StatusOr<std::string> SetObjectAside(const ObjectStore& store, const std::string& path,
                                           const TransferWatch& watch) {
  const RemoteFolder& folder = *RemoteFolderOf(store.remotes(), path);
  const std::string wanted =
      absl::StrCat(folder.path(), "/", kReplacedFolder, path.substr(folder.path().size()));
  for (int number = 1;; ++number) {
    const std::string aside = absl::StrCat(wanted, ".", number);
    const PathLock lock(aside);
    absl::Status status = store.Stat(aside, watch).status();
    if (status.ok()) continue;
    if (absl::IsNotFound(status)) status = store.Move(path, aside, watch);
    if (!status.ok() && !absl::IsNotFound(status)) return status;  // The first reply may be lost.
    return UrlOf(folder, aside);
  }
}

void DeleteStaging(const ObjectStore& store, uint32_t batch) {
  const TransferWatch watch = [end = Now() + kDeleteStagingMax](const TransferNews&) {
    return Now() < end ? absl::OkStatus() : absl::CancelledError("");
  };
  for (const RemoteFolder& folder : store.remotes().folders()) {
    if (CheckTakesProducts(store.remotes(), folder).ok())
      store.With(ObjectStore::Patience::kNone)
          .DeleteFolder(StagingOf(store.remotes(), folder, batch), watch)
          .IgnoreError();
  }
}

}  // namespace fanmill
