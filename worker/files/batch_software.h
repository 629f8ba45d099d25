// BatchSoftware: prepares the software of one batch once for all slots of a worker, and pins it in
// the cache. One thread at a time may use it. R209
#ifndef FANMILL_WORKER_FILES_BATCH_SOFTWARE_H_
#define FANMILL_WORKER_FILES_BATCH_SOFTWARE_H_

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "worker/files/cached_trees.h"
#include "worker/files/file_supply.h"
#include "worker/process/activation.h"

namespace fanmill {

class BatchSoftware {
 public:
  // The supply and the root outlive it.
  BatchSoftware(FileSupply& supply, WorkRoot& root) : supply_(supply), pins_(root) {}
  ~BatchSoftware();

  // It prepares again if the cache was deleted. After a failure, it returns the same error for a
  // while, so that thousands of tasks do not each repeat the work.
  absl::StatusOr<std::shared_ptr<const Activation>> Get(const Errand& errand);
  // Returns the folders in the cache that the tasks need.
  const std::vector<std::string>& trees() const { return trees_; }
  // Returns the reason once if Get has replaced a damaged tree, and otherwise "".
  std::string TakeNotice() { return std::exchange(notice_, ""); }

 private:
  absl::StatusOr<Activation> Prepare(const Errand& errand);
  absl::StatusOr<Activation> PrepareEnvironment(const Errand& errand, const pb::FileList& files);
  absl::StatusOr<Activation> PrepareImage(const Errand& errand, const pb::FileList& files);
  // Runs work that reads the software or starts its programs, with the rights of the tasks. R302
  absl::Status Confine(const Errand& errand, const std::vector<std::string>& archives,
                       absl::FunctionRef<absl::Status()> work);
  absl::StatusOr<Activation> Activate(const Errand& errand, const std::string& tree,
                                      const Variables& editables);
  // Returns the paths of the files, which stay until the next call.
  absl::StatusOr<std::vector<std::string>> Fetch(const Errand& errand, const pb::FileList& files);
  absl::StatusOr<std::string> Use(const Errand& errand, const std::string& key, FillTree fill);

  FileSupply& supply_;
  WorkFolder pins_;
  std::shared_ptr<const Furnishing> fetched_;
  std::vector<std::string> needed_;  // paths that exist while the activation is valid
  std::vector<std::string> trees_;
  absl::StatusOr<std::shared_ptr<const Activation>> prepared_;
  std::string notice_;
  Instant retry_at_{};
  int killed_steps_ = 0;
  bool is_announced_ = false;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_FILES_BATCH_SOFTWARE_H_
