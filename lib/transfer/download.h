// Gets content from the store, and checks each piece against its name. The functions wait while the
// sink is silent. They return kDataLoss, with the label of the content, if it lacks a piece. R179
#ifndef FANMILL_LIB_TRANSFER_DOWNLOAD_H_
#define FANMILL_LIB_TRANSFER_DOWNLOAD_H_

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "lib/files/content.h"
#include "lib/transfer/store_link.h"

namespace fanmill {

// The link and the watch outlive it. REQUIRES: all content is valid.
class Downloader {
 public:
  Downloader(StoreLink& link, uint32_t batch, const TransferWatch& watch)
      : link_(link), batch_(batch), watch_(watch) {}

  // Passes the bytes of each file to `write`, in their order, with the file's index. The label of a
  // file is its path.
  absl::Status Files(std::span<const pb::FileEntry* const> files,
                     absl::FunctionRef<absl::Status(size_t, std::string_view)> write) const;
  absl::StatusOr<std::string> Bytes(const pb::Content& content, std::string_view label) const;
  absl::StatusOr<pb::FileList> List(const pb::Content& content) const;
  // Returns the names of all pieces that the content needs, side by side.
  absl::StatusOr<std::string> Names(const pb::Content& content, std::string_view label) const;

 private:
  StoreLink& link_;
  const uint32_t batch_;
  const TransferWatch& watch_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_TRANSFER_DOWNLOAD_H_
