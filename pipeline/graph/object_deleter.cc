#include "pipeline/graph/object_deleter.h"

#include <utility>

#include "absl/status/statusor.h"
#include "batch/options/remote.h"
#include "lib/remote/staged_product.h"

namespace fanmill::pipeline {

void ObjectDeleter::Add(const std::string& path) {
  added_.push_back({path, {folder_.StampOf(path), {}}});
  folder_.index().Set(path, std::nullopt);
}

void ObjectDeleter::Continue() {
  if (work_ && !work_->EndsWithin(Duration{0})) return;
  if (work_) work_->Await(cli::WatchRemoteWork).IgnoreError();
  work_.reset();
  if (added_.empty()) return;
  work_.emplace([this, objects = std::exchange(added_, {})](const TransferWatch& watch) {
    const auto remove = [&](size_t i, const TransferWatch&) {
      return folder_.Ask([&] { return Delete(objects[i]); });
    };
    return RunParts(objects.size(), watch, remove, kRequestsAtOnceMax);
  });
}

void ObjectDeleter::Finish() {
  for (Continue(); work_; Continue()) work_->EndsWithin(Seconds(1));
}

absl::Status ObjectDeleter::Delete(const FileAt& object) const {
  const PathLock lock(object.path);
  if (S_ISREG(folder_.StampOf(object.path).mode))
    return absl::OkStatus();  // A task has returned it again.
  const ObjectStore& store = folder_.index().store();
  const absl::StatusOr<ObjectFacts> now = store.Stat(object.path, cli::WatchRemoteWork);
  if (!now.ok()) return absl::IsNotFound(now.status()) ? absl::OkStatus() : now.status();
  const Stamp& stamp = object.version.stamp;
  return now->HasVersion(stamp.size, stamp.changed_s)
             ? store.Delete(object.path, cli::WatchRemoteWork)
             : absl::OkStatus();
}

}  // namespace fanmill::pipeline
