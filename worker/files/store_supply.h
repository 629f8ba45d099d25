// StoreSupply: the files of a cluster's worker. They come from the store or from peers, through
// the host's cache.
#ifndef FANMILL_WORKER_FILES_STORE_SUPPLY_H_
#define FANMILL_WORKER_FILES_STORE_SUPPLY_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "lib/transfer/download.h"
#include "lib/transfer/parcel.h"
#include "lib/transfer/snapshots.h"
#include "lib/transfer/store_link.h"
#include "worker/files/file_supply.h"
#include "worker/files/host_cache.h"
#include "worker/files/idle_files.h"

namespace fanmill {

class StoreSupply final : public FileSupply {
 public:
  // All references outlive it. `cache_bytes_max` is as for HostCache.
  StoreSupply(WorkRoot& root, StoreLink& link, Peers& peers, uint64_t cache_bytes_max)
      : root_(root), link_(link), peers_(peers), cache_(root, cache_bytes_max) {}

  absl::StatusOr<std::shared_ptr<const Furnishing>> CommonFiles(const Errand& errand) override;
  absl::StatusOr<TaskFiles> FilesOf(const Errand& errand, const TaskToRun& task) override;
  std::shared_ptr<const Furnishing> FetchAhead(const Errand& errand,
                                               const std::string& attachment) override;
  uint64_t WeighInputs(const Errand& errand, const std::string& attachment) override;
  Duration RoundTrip() const override;
  absl::StatusOr<pb::FileList> ListSoftware(const Errand& errand) override {
    return Downloader(link_, errand.batch, errand.watch).List(errand.spec.software().files());
  }
  absl::StatusOr<std::shared_ptr<const Furnishing>> FetchSoftware(
      const Errand& errand, const pb::FileList& files) override {
    return Locate(errand, files, "", false);
  }
  bool TrimCache() override {
    cache_.Recount();
    return true;
  }
  void MakeRoom() override { cache_.Trim(true); }
  absl::StatusOr<std::string> Return(const Errand& errand, Returned& returned) override;
  absl::StatusOr<std::shared_ptr<const Furnishing>> LoadCheckpoint(const Errand& errand,
                                                                   const pb::Snapshot& attempt,
                                                                   bool takes_over) override;
  absl::Status SaveCheckpoint(const Errand& errand, pb::Snapshot snapshot,
                              const FileSet& files) override;
  void OnCheckpointsEnd(const pb::Spec& spec, const std::string& lineage,
                        const FileSet* last) override;
  absl::Status SaveStopped(const Errand& errand, pb::Snapshot snapshot, Parcel parcel,
                           Returned* returned) override;
  bool HasStore() const override { return true; }
  absl::Status SaveReport(uint32_t batch, const pb::Snapshot& snapshot, const Parcel& parcel,
                          const TransferWatch& watch) override {
    return SaveSnapshot(link_, batch, snapshot, parcel, watch);
  }

 private:
  absl::StatusOr<std::shared_ptr<const Furnishing>> Locate(const Errand& errand,
                                                           const pb::FileList& list,
                                                           const std::string& origin,
                                                           bool is_ahead);
  absl::StatusOr<std::shared_ptr<const Furnishing>> LocateList(const Errand& errand,
                                                               const pb::Content& list);
  absl::StatusOr<pb::FileList> ReadList(const Errand& errand, const pb::Content& list,
                                        bool is_ahead);
  std::optional<std::string> ReadThroughCache(const Errand& errand, const pb::Content& content,
                                              bool is_ahead);
  absl::Status Upload(const Errand& errand, uint64_t task, const Parcel& parcel);
  absl::Status TakeOver(const Errand& errand, pb::Snapshot found, const pb::FileList& list,
                        uint64_t task);
  void RemoveIdleFiles(const pb::Spec& spec, const Furnishing& own);
  absl::StatusOr<FileDescriptor> OpenBlock(const Errand& errand, const pb::Content& block);

  WorkRoot& root_;
  StoreLink& link_;
  Peers& peers_;
  HostCache cache_;
  IdleFiles idle_files_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_STORE_SUPPLY_H_
