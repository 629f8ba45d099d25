// StagedProduct: an accepted product on its way from the staging folder to its own name. Each step
// can be repeated after a crash. R223
#ifndef FANMILL_LIB_REMOTE_STAGED_PRODUCT_H_
#define FANMILL_LIB_REMOTE_STAGED_PRODUCT_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "lib/remote/object_store.h"

namespace fanmill {

// Keeps the other threads of this process from changing the object at a path.
class PathLock {
 public:
  explicit PathLock(std::string path);
  PathLock(const PathLock&) = delete;
  ~PathLock();

 private:
  const std::string path_;
};

class StagedProduct {
 public:
  // The references outlive it.
  StagedProduct(const ObjectStore& store, uint32_t batch, const pb::FileEntry& file,
                const TransferWatch& watch);

  // Returns true if the object is this product, as an earlier reader has published it.
  absl::StatusOr<bool> IsPublishedAs(const ObjectFacts& present) const;
  // Returns true if the object's label shows the same bytes.
  bool Equals(const ObjectFacts& present) const;
  // These two return kDataLoss if the product is gone.
  absl::Status CheckExists() const;
  absl::Status MoveTo(const std::string& path) const;
  // Returns the facts of the object at the path. kDataLoss: it is not this product.
  absl::StatusOr<ObjectFacts> FindAt(const std::string& path) const;

 private:
  bool MayBe(const ObjectFacts& present) const;
  absl::Status IsLost() const;

  const ObjectStore& store_;
  const pb::FileEntry& file_;
  const TransferWatch& watch_;
  std::string staged_;
};

// Moves the object below kReplacedFolder, and returns its new URL. REQUIRES: its PathLock.
absl::StatusOr<std::string> SetObjectAside(const ObjectStore& store, const std::string& path,
                                           const TransferWatch& watch);

// Deletes the batch's staging folders. After an error, a lifecycle rule has to do that.
void DeleteStaging(const ObjectStore& store, uint32_t batch);

}  // namespace fanmill

#endif  // FANMILL_LIB_REMOTE_STAGED_PRODUCT_H_
