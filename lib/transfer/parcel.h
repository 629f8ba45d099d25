// Parcel: files and bytes that are ready for the store. It has the names of their pieces and knows
// where to read them, but it keeps no file open. R176
#ifndef FANMILL_LIB_TRANSFER_PARCEL_H_
#define FANMILL_LIB_TRANSFER_PARCEL_H_

#include <sys/stat.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "lib/files/content.h"
#include "lib/transfer/watch.h"

namespace fanmill {

class Parcel {
 public:
  // One file or one text.
  struct Item {
    uint64_t size = 0;
    std::string names;  // of its pieces, side by side
    std::string path;   // empty: the text has its bytes
    std::string text;
    // The CRC32C of each piece, which shows a later change of the file; empty: the names do.
    std::vector<uint32_t> sums = {};
    std::shared_ptr<const void> lock = {};  // protects a file in a cache from deletion
    bool is_usual = false;                  // The store probably has it.
  };

  // With `is_summed`, equal bytes get different names, and older readers reject them. R225
  pb::Content AddBytes(std::string bytes, bool is_summed = false);
  // Adds bytes that many batches send. They travel only after the store has reported them missing.
  pb::Content AddUsualBytes(std::string bytes);
  // Hashes the regular file, and sets the entry's content, mode and time. A file that
  // changes meanwhile is read once more. kInvalidArgument: it is unreadable, too large or changing.
  absl::Status AddFile(const std::string& path, const TransferWatch& watch, pb::FileEntry& entry);
  // Adds each file of the list, whose paths are relative to `folder`.
  absl::Status AddFiles(const std::string& folder, pb::FileList& list, const TransferWatch& watch);
  // Adds a file that has been hashed before. An inline one has its bytes as the text.
  pb::Content Add(Item item);
  // Adds pieces that the store should have already. ReadPiece fails for them.
  void AddNames(std::string names) { items_.push_back({0, std::move(names), "", ""}); }

  void AddAll(const Parcel& other) {
    items_.insert(items_.end(), other.items_.begin(), other.items_.end());
    bytes_ += other.bytes_;
  }

  const std::vector<Item>& items() const { return items_; }
  uint64_t bytes() const { return bytes_; }  // of all items

 private:
  std::vector<Item> items_;
  uint64_t bytes_ = 0;
};

// Sets the entry's mode and time, and whether it has holes.
void DescribeFile(const struct stat& status, pb::FileEntry& entry);

// Returns true if the path leads to a readable regular file with these bytes.
bool HasContent(const std::string& path, const pb::Content& content);

// FileFault::kChanged: the file has changed since it was hashed. kNotFound: the item has only
// names.
absl::StatusOr<std::string> ReadPiece(const Parcel::Item& item, uint64_t piece);

}  // namespace fanmill

#endif  // FANMILL_LIB_TRANSFER_PARCEL_H_
