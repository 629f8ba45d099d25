// Brings the files of a task into the pipeline's folder, and finds their versions.
// An error about a file has a FileFault.
#ifndef FANMILL_CLI_PIPELINE_DRIVER_PRODUCTS_H_
#define FANMILL_CLI_PIPELINE_DRIVER_PRODUCTS_H_

#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "cli/pipeline/driver/flight.h"
#include "cli/pipeline/driver/object_delivery.h"
#include "cli/pipeline/driver/product_book.h"
#include "lib/transfer/fetch_files.h"

namespace fanmill::pipeline {

// It serves one batch. Thread-safe.
class Delivery {
 public:
  using Fetch = absl::FunctionRef<absl::Status(const TargetFolder& target, WriteFile write)>;

  // The book outlives it.
  Delivery(const pb::Spec& spec, bool is_synced, ProductBook& book);

  // Writes the local products, or the local files of a failed task. REQUIRES: `fetch` passes hashed
  // files.
  absl::Status Write(const pb::FileList& list, const TransferWatch& watch, Fetch fetch,
                     Flight& flight);
  absl::Status WriteLog(const Flight& flight, FillFile fill);
  TargetFolder& target() { return target_; }
  ObjectDelivery& objects() { return objects_; }
  ProductBook& book() { return book_; }

 private:
  absl::Status WriteFailed(const TransferWatch& watch, Fetch fetch, const Flight& flight);
  absl::StatusOr<FileAt> WriteOne(NodeId task, const pb::FileEntry& file,
                                  const TransferWatch& watch, FillFile fill);

  TargetFolder target_;
  const absl::Status opened_;
  const bool is_synced_;
  ProductBook& book_;
  ObjectDelivery objects_;
};

// Returns the files of all sets in the order of a FileList, each once.
absl::StatusOr<std::vector<const FileAt*>> MergeSets(const FileSets& sets);

}  // namespace fanmill::pipeline

#endif  // FANMILL_CLI_PIPELINE_DRIVER_PRODUCTS_H_
