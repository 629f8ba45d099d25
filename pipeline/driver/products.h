// Brings the files of a task into the pipeline's folder, and finds their versions.
// An error about a file has a FileFault.
#ifndef FANMILL_PIPELINE_DRIVER_PRODUCTS_H_
#define FANMILL_PIPELINE_DRIVER_PRODUCTS_H_

#include <functional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/transfer/fetch_files.h"
#include "lib/transfer/write_group.h"
#include "pipeline/driver/flight.h"
#include "pipeline/driver/object_delivery.h"
#include "pipeline/driver/product_book.h"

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
  // These two do the same, but let several flights share a group. Settle it between them. The
  // flight keeps the errors until EndWrite.
  void BeginWrite(const pb::FileList& list, const TransferWatch& watch, Fetch fetch,
                  WriteGroup& group, Flight& flight);
  absl::Status EndWrite(const pb::FileList& list, Flight& flight);
  // Returns true if the folder seems to have this file from an earlier run.
  bool SeemsToHave(const pb::FileEntry& file);
  absl::Status WriteLog(const Flight& flight, FillFile fill);
  TargetFolder& target() { return target_; }
  ObjectDelivery& objects() { return objects_; }
  ProductBook& book() { return book_; }

 private:
  using OnWritten = std::function<void(const absl::StatusOr<FileAt>&)>;

  absl::Status WriteProducts(const pb::FileList& list, const TransferWatch& watch, Fetch fetch,
                             WriteGroup& group, Flight& flight);
  absl::Status WriteFailed(const TransferWatch& watch, Fetch fetch, WriteGroup& group,
                           Flight& flight);
  absl::Status WriteOne(NodeId task, const pb::FileEntry& file, const TransferWatch& watch,
                        FillFile fill, WriteGroup& group, const OnWritten& on_written);

  TargetFolder target_;
  const absl::Status opened_;
  const bool is_synced_;
  ProductBook& book_;
  ObjectDelivery objects_;
};

// Deletes the unnamed products of a killed driver, because their tasks may never run again.
void DeleteDeadDrafts(Record& record);

// Returns the files of all sets in the order of a FileList, each once.
absl::StatusOr<std::vector<const FileAt*>> MergeSets(const FileSets& sets);

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_DRIVER_PRODUCTS_H_
