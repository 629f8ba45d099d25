// StorelessSupply: what the supplies of `fanmill run` and `pipeline run` share. They keep
// checkpoints in the cache. Each lineage has a folder there, with its files under unique names and
// a list of them. A new list replaces the old one in one step. R294
#ifndef FANMILL_WORKER_FILES_STORELESS_SUPPLY_H_
#define FANMILL_WORKER_FILES_STORELESS_SUPPLY_H_

#include <memory>
#include <mutex>
#include <string>

#include "absl/status/statusor.h"
#include "worker/files/file_supply.h"

namespace fanmill {

class StorelessSupply : public FileSupply {
 public:
  // The root outlives it.
  explicit StorelessSupply(WorkRoot& root) : root_(root) {}

  absl::StatusOr<std::shared_ptr<const Furnishing>> LoadCheckpoint(const Errand& errand,
                                                                   const pb::Snapshot& attempt,
                                                                   bool takes_over) override;
  // No command could fetch the set, so it also returns at once, unless it stays behind.
  absl::Status SaveCheckpoint(const Errand& errand, pb::Snapshot snapshot,
                              const FileSet& files) override;
  void OnCheckpointsEnd(const pb::Spec& spec, const std::string& lineage,
                        const FileSet* last) override;
  absl::Status SaveStopped(const Errand& errand, pb::Snapshot snapshot, Parcel parcel,
                           Returned* returned) override {
    return returned == nullptr ? absl::OkStatus() : Return(errand, *returned).status();
  }

 protected:
  WorkRoot& root_;

 private:
  absl::Status Store(const std::string& folder, const FileSet& files);

  std::once_flag removed_old_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_STORELESS_SUPPLY_H_
