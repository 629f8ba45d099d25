// Brings the products of a task into the pipeline's folder, and finds their versions.
// kInvalidArgument is a failure of the task, and kPermissionDenied one of the folder.
#ifndef FANMILL_CLI_PIPELINE_DRIVER_PRODUCTS_H_
#define FANMILL_CLI_PIPELINE_DRIVER_PRODUCTS_H_

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "cli/pipeline/driver/flight.h"
#include "lib/transfer/fetch_files.h"

namespace fanmill::pipeline {

// It serves one batch. Thread-safe.
class Delivery {
 public:
  using Admit = std::function<absl::Status(const Flight&)>;
  using Fetch = absl::FunctionRef<absl::Status(const TargetFolder& target, WriteFile write)>;

  // `admit` checks the paths before any file is written.
  Delivery(const pb::Spec& spec, bool is_synced, Admit admit);

  // REQUIRES: the files of the list are hashed.
  absl::Status Write(const pb::FileList& list, const TransferWatch& watch, Fetch fetch,
                     Flight& flight);
  TargetFolder& target() { return target_; }

 private:
  TargetFolder target_;
  const absl::Status opened_;
  const Admit admit_;
};

// Fails if the folder of a product is a returned file or link, through which it could replace a
// source.
absl::Status CheckFolders(const std::string& top, const Record& record, const Flight& flight);

// These two serve a task with scratch = false, before and after it runs.
absl::Status DeleteOldProducts(const std::string& folder, const Flight& flight);
absl::Status ReadProductsInPlace(const std::string& folder, const TransferWatch& watch,
                                 Flight& flight);
// Returns true if such a product has changed after `end`, a time since 1970 by the host's clock.
bool HasLaterProduct(const std::string& folder, const Flight& flight, const std::string& host,
                     Duration end);

// Returns an error if a file that the task has read in place has changed meanwhile.
// `checked` has the sets that were unchanged after the task had ended, and gets further ones.
using CheckedSets = std::set<std::shared_ptr<const FileSet>>;
absl::Status CheckWatched(const std::string& folder, const Flight& flight, CheckedSets& checked);

// Returns the files of all sets in the order of a FileList, each once.
absl::StatusOr<std::vector<const FileAt*>> MergeSets(const FileSets& sets);

}  // namespace fanmill::pipeline

#endif  // FANMILL_CLI_PIPELINE_DRIVER_PRODUCTS_H_
