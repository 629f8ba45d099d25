// Publisher: gives the products of a batch their names in the remote folders. Like TargetFolder, it
// replaces neither another task's product nor the user's edit of a sent object. It sets an object
// without a task's label aside. Thread-safe. R223
#ifndef FANMILL_LIB_REMOTE_PUBLISHER_H_
#define FANMILL_LIB_REMOTE_PUBLISHER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "lib/remote/object_index.h"
#include "lib/remote/staged_product.h"

namespace fanmill {

class Publisher {
 public:
  using OnText = std::function<void(const std::string&)>;

  Publisher(ObjectStore store, uint32_t batch, OnText on_conflict, OnText on_notice)
      : store_(std::move(store)),
        batch_(batch),
        on_conflict_(std::move(on_conflict)),
        on_notice_(std::move(on_notice)) {}

  // Publishes the staged objects of the list. With FileFault::kContent, a product is gone. With any
  // other fault, it stays staged.
  absl::Status Publish(const pb::FileList& list, uint64_t number, const TransferWatch& watch);
  // REQUIRES: the batch has ended, and all its products are published.
  void Finish() const { DeleteStaging(store_, batch_); }

 private:
  absl::Status PublishOne(const pb::FileEntry& file, uint64_t number, const TransferWatch& watch);
  absl::Status SetAside(const StagedProduct& product, const std::string& path,
                        const TransferWatch& watch);
  absl::Status ClaimAsFile(const std::string& path, const TransferWatch& watch);
  ObjectLabel WriterOf(const std::string& path, const ObjectFacts& present);

  const ObjectStore store_;
  ObjectIndex names_{store_};
  const uint32_t batch_;
  const OnText on_conflict_;
  const OnText on_notice_;
  std::mutex mutex_;
  std::map<std::string, ObjectLabel> labels_;  // for a store that keeps none
  bool has_set_aside_ = false;
};

// Returns the entries that have a staged object.
std::vector<const pb::FileEntry*> StagedIn(const pb::FileList& list);

}  // namespace fanmill

#endif  // FANMILL_LIB_REMOTE_PUBLISHER_H_
