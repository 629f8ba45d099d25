// Gets content from the store, and checks each piece against its name. The functions wait while the
// sink is silent. They return kDataLoss, with the label of the content, if it lacks a piece. R179
#ifndef FANMILL_LIB_TRANSFER_DOWNLOAD_H_
#define FANMILL_LIB_TRANSFER_DOWNLOAD_H_

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "lib/files/content.h"
#include "lib/transfer/store_link.h"

namespace fanmill {

// The pieces of some files, in their order. The files outlive it.
class PieceList {
 public:
  struct Piece {
    size_t file;
    uint64_t number;  // within the file
    std::string_view name;
    size_t size;
  };

  // `names` is empty for an inline file.
  void Add(const pb::FileEntry& file, std::string_view names);
  Piece operator[](uint64_t piece) const;
  uint64_t size() const { return names_.size() / kPieceNameBytes; }
  std::span<const pb::FileEntry* const> files() const { return files_; }

 private:
  std::vector<const pb::FileEntry*> files_;
  std::vector<uint64_t> firsts_;  // the first piece of each file
  std::string names_;
};

// It gets the index of a file, and the next bytes of that file.
using WriteBytes = absl::FunctionRef<absl::Status(size_t, std::string_view)>;

// The link and the watch outlive it. REQUIRES: all content is valid.
class Downloader {
 public:
  Downloader(StoreLink& link, uint32_t batch, const TransferWatch& watch)
      : link_(link), batch_(batch), watch_(watch) {}

  // The label of a file is its path.
  absl::Status Files(std::span<const pb::FileEntry* const> files, WriteBytes write) const;
  absl::StatusOr<PieceList> PiecesOf(std::span<const pb::FileEntry* const> files) const;
  // Writes the pieces from `first` on.
  absl::Status Pieces(const PieceList& pieces, uint64_t first, WriteBytes write) const;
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
