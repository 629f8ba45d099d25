// UploadTurns: keeps the threads of a client from sending the same bytes at the same time, as
// stages with one environment would. The later upload waits, and then finds the pieces in the
// store. Thread-safe.
#ifndef FANMILL_LIB_TRANSFER_UPLOAD_TURNS_H_
#define FANMILL_LIB_TRANSFER_UPLOAD_TURNS_H_

#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "absl/status/statusor.h"
#include "lib/transfer/upload.h"

namespace fanmill {

class UploadTurns {
 public:
  // It lasts while the caller keeps it. Drop it before a wait for space, which others may free.
  struct Turn {
    std::unordered_map<std::string, uint64_t> items;  // their sizes, by their first pieces
    uint64_t bytes = 0;
  };

  // Waits while a good part of another upload consists of these bytes. Errors are the watch's.
  absl::StatusOr<std::shared_ptr<Turn>> Await(std::span<const Shipment> shipments,
                                              const TransferWatch& watch);

 private:
  // Registers the turn, or else returns the one that it has to wait for.
  std::optional<std::weak_ptr<Turn>> TryToBegin(const std::shared_ptr<Turn>& turn);

  std::mutex mutex_;
  std::vector<std::weak_ptr<Turn>> running_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_TRANSFER_UPLOAD_TURNS_H_
