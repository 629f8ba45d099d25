// ObjectDelivery: publishes the objects of one batch of a pipeline. Like Replacer, it deletes only
// what a task has written, and sets all else aside. Thread-safe. The errors are those of Delivery,
// and kDataLoss for a product that is gone. R223
#ifndef FANMILL_PIPELINE_DRIVER_OBJECT_DELIVERY_H_
#define FANMILL_PIPELINE_DRIVER_OBJECT_DELIVERY_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "lib/remote/staged_product.h"
#include "lib/transfer/fetch_files.h"
#include "pipeline/driver/flight.h"
#include "pipeline/driver/product_book.h"

namespace fanmill::pipeline {

class ObjectDelivery {
 public:
  // The book outlives it.
  ObjectDelivery(const pb::Remotes& remotes, bool is_on_cluster, ProductBook& book);

  // Adds the objects to the flight's products. REQUIRES: Delivery::Write has had the list.
  absl::Status Publish(uint32_t batch, const pb::FileList& list, const TransferWatch& watch,
                       Flight& flight);
  // Keeps the flight's log for Publish.
  static absl::Status KeepLog(Flight& flight, FillFile fill);
  // Returns when the stores answer, or when their outage has lasted too long.
  absl::Status AwaitStores() const;
  // REQUIRES: the batch has ended, and all its wanted products are published.
  void Finish(uint32_t batch) const;

 private:
  struct Arrival {
    NodeId task;
    uint32_t batch;
    const pb::FileEntry& file;
    std::string path;  // The file of a failed task may get a suffix.
    Record::Kind kind;
    const TransferWatch& watch;
  };

  absl::Status PublishLog(uint32_t batch, const TransferWatch& watch, Flight& flight);
  absl::StatusOr<FileAt> PublishOne(const Arrival& arrival);
  // Returns true if the present object is the product already.
  absl::StatusOr<bool> MakeRoom(const Arrival& arrival, const StagedProduct& product,
                                const ObjectFacts& present);
  absl::Status ClearOtherKinds(const Arrival& arrival);
  absl::Status ClearRestOfFolders(const Flight& flight, const TransferWatch& watch);
  absl::Status SetAside(const std::string& path, const ObjectFacts& present,
                        const TransferWatch& watch);
  bool IsWritten(const Arrival& arrival, const std::string& path, const ObjectFacts& present);

  const ObjectStore store_;
  ProductBook& book_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_DRIVER_OBJECT_DELIVERY_H_
