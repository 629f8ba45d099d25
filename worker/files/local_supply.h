// LocalSupply: the files of `fanmill run`. Its worker reads the originals, and writes returned
// files to their target itself, so nothing is stored.
#ifndef FANMILL_WORKER_FILES_LOCAL_SUPPLY_H_
#define FANMILL_WORKER_FILES_LOCAL_SUPPLY_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "worker/files/block_shelf.h"
#include "worker/files/storeless_supply.h"

namespace fanmill {

class LocalSupply final : public StorelessSupply {
 public:
  // Copies the returned files to their target.
  using Deliver = std::function<absl::Status(const Errand& errand, const Returned& returned)>;
  using List = std::function<absl::StatusOr<pb::FileList>(
      const pb::Spec& spec, const std::vector<std::string>& paths, const TransferWatch& watch)>;

  // The root and the shelf outlive it.
  LocalSupply(WorkRoot& root, BlockShelf& shelf, List list, Deliver deliver)
      : StorelessSupply(root),
        shelf_(shelf),
        list_(std::move(list)),
        deliver_(std::move(deliver)) {}
  // REQUIRES: no task has started.
  void SetPaths(std::vector<std::string> common, std::string target) {
    common_paths_ = std::move(common);
    target_ = std::move(target);
  }
  // After a failed delivery, it gives all further tasks back.
  bool has_failed() const { return has_failed_; }

  absl::StatusOr<std::shared_ptr<const Furnishing>> CommonFiles(const Errand& errand) override {
    return Locate(errand, common_paths_);
  }
  absl::StatusOr<TaskFiles> FilesOf(const Errand& errand, const TaskToRun& task) override;
  uint32_t UploadsPerSlot() const override { return 1; }
  void OnSuccess(const TaskToRun& task) override { shelf_.Remove(task.payload); }
  absl::StatusOr<std::string> Return(const Errand& errand, Returned& returned) override;

 private:
  absl::StatusOr<std::shared_ptr<const Furnishing>> Locate(const Errand& errand,
                                                           const std::vector<std::string>& paths);

  BlockShelf& shelf_;
  const List list_;
  const Deliver deliver_;
  std::vector<std::string> common_paths_;
  std::string target_;
  std::atomic<bool> has_failed_{false};
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_LOCAL_SUPPLY_H_
