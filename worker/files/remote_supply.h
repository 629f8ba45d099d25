// RemoteSupply: adds the files of remote folders to another supply. It downloads the objects that
// the lists name, and stages products before the other supply gets their entries. R222, R223
#ifndef FANMILL_WORKER_FILES_REMOTE_SUPPLY_H_
#define FANMILL_WORKER_FILES_REMOTE_SUPPLY_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>

#include "absl/status/statusor.h"
#include "worker/files/file_supply.h"
#include "worker/files/object_cache.h"

namespace fanmill {

class RemoteSupply final : public FileSupply {
 public:
  // The references outlive it. `cache_bytes_max` is as for HostCache. Without it, the cache gets
  // only the files that several tasks use, and the products of pipelines.
  RemoteSupply(FileSupply& inner, WorkRoot& root, Rclone& rclone,
               std::optional<uint64_t> cache_bytes_max);

  absl::StatusOr<std::shared_ptr<const Furnishing>> CommonFiles(const Errand& errand) override;
  absl::StatusOr<TaskFiles> FilesOf(const Errand& errand, const TaskToRun& task) override;
  std::shared_ptr<const Furnishing> FetchAhead(const Errand& errand,
                                               const std::string& attachment) override;
  absl::StatusOr<std::string> Return(const Errand& errand, Returned& returned) override;
  absl::Status SaveStopped(const Errand& errand, pb::Snapshot snapshot, Parcel parcel,
                           Returned* returned) override;
  void MakeRoom() override;

  absl::StatusOr<pb::FileList> ListSoftware(const Errand& errand) override {
    return inner_.ListSoftware(errand);
  }
  absl::StatusOr<std::shared_ptr<const Furnishing>> FetchSoftware(
      const Errand& errand, const pb::FileList& files) override {
    return inner_.FetchSoftware(errand, files);
  }
  uint64_t WeighInputs(const Errand& errand, const std::string& attachment) override {
    return inner_.WeighInputs(errand, attachment);
  }
  Duration RoundTrip() const override { return inner_.RoundTrip(); }
  bool TrimCache() override { return inner_.TrimCache(); }
  uint32_t UploadsPerSlot() const override { return inner_.UploadsPerSlot(); }
  void OnSuccess(const TaskToRun& task) override { inner_.OnSuccess(task); }
  absl::StatusOr<std::shared_ptr<const Furnishing>> LoadCheckpoint(const Errand& errand,
                                                                   const pb::Snapshot& attempt,
                                                                   bool takes_over) override {
    return inner_.LoadCheckpoint(errand, attempt, takes_over);
  }
  absl::Status SaveCheckpoint(const Errand& errand, pb::Snapshot snapshot,
                              const FileSet& files) override {
    return inner_.SaveCheckpoint(errand, std::move(snapshot), files);
  }
  void OnCheckpointsEnd(const pb::Spec& spec, const std::string& lineage,
                        const FileSet* last) override {
    inner_.OnCheckpointsEnd(spec, lineage, last);
  }
  bool HasStore() const override { return inner_.HasStore(); }
  absl::Status SaveReport(uint32_t batch, const pb::Snapshot& snapshot, const Parcel& parcel,
                          const TransferWatch& watch) override {
    return inner_.SaveReport(batch, snapshot, parcel, watch);
  }

 private:
  using Files = std::shared_ptr<const Furnishing>;

  absl::StatusOr<Files> WithObjects(const Errand& errand, Files files, ObjectCache::Use use);
  absl::Status StageProducts(const Errand& errand, Returned& returned);
  absl::Status CheckTargets(const Errand& errand, const TaskToRun& task);
  // Starts the host's own rclone, or else that of the submitter.
  absl::StatusOr<std::shared_ptr<const Rclone::Session>> Connect(const Errand& errand);
  absl::Status FetchTool(const Errand& errand, const std::string& name);

  FileSupply& inner_;
  WorkRoot& root_;
  Rclone& rclone_;
  ObjectCache cache_;
  std::atomic<bool> is_used_{false};
  std::mutex mutex_;  // guards the rest
  std::map<std::string, Files> tools_;
  std::set<std::string> writable_;  // the number of a session, an endpoint and a URL
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_REMOTE_SUPPLY_H_
