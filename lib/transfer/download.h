// Gets content from the store, and checks each piece against its name. The functions wait while the
// sink is silent. They return kDataLoss, with the label of the content, if it lacks a piece. R179
#ifndef FANMILL_LIB_TRANSFER_DOWNLOAD_H_
#define FANMILL_LIB_TRANSFER_DOWNLOAD_H_

#include <cstdint>
#include <deque>
#include <optional>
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
  // Returns the first piece of a file, or size() for the index behind the last file.
  uint64_t FirstOf(size_t file) const { return file < firsts_.size() ? firsts_[file] : size(); }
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
  // Gets all contents in the same round trips. A lost one is nullopt.
  using Texts = std::vector<std::optional<std::string>>;
  absl::StatusOr<Texts> AllBytes(std::span<const pb::Content> contents) const;
  // Likewise for the names of their pieces, which are "" for an inline content.
  absl::StatusOr<Texts> Indexes(std::span<const pb::Content> contents) const;
  // Returns the names of all pieces that the content needs, side by side.
  absl::StatusOr<std::string> Names(const pb::Content& content, std::string_view label) const;

 private:
  friend class PieceStream;

  StoreLink& link_;
  const uint32_t batch_;
  const TransferWatch& watch_;
};

// Requests the pieces of a list ahead of its reader, as far as the link needs.
class PieceStream {
 public:
  // The list outlives it.
  PieceStream(const Downloader& store, const PieceList& pieces)
      : pieces_(pieces), watch_(store.watch_), exchange_(store.link_, store.batch_, store.watch_) {}

  // Writes the pieces from `first` to before `end`. REQUIRES: no earlier call had a higher `end`
  // than this `first`.
  absl::Status Read(uint64_t first, uint64_t end, WriteBytes write);
  // Returns true if Read would not wait for any piece before `end`.
  bool HasArrived(uint64_t end);

 private:
  struct Request {
    uint64_t first;
    uint64_t end;
    pb::StoreReply reply = {};
  };

  void Ask();
  absl::StatusOr<pb::Piece> Take(uint64_t piece);
  absl::Status Receive();

  const PieceList& pieces_;
  const TransferWatch& watch_;
  StoreLink::Exchange exchange_;
  std::deque<Request> open_;
  std::deque<Request> answered_;
  uint64_t asked_ = 0;  // the pieces before this one
};

// Checks and parses the bytes of a list, which are nullopt if they are lost.
absl::StatusOr<pb::FileList> ListOfBytes(const std::optional<std::string>& bytes);
absl::Status PieceIsLost(std::string_view label);

}  // namespace fanmill

#endif  // FANMILL_LIB_TRANSFER_DOWNLOAD_H_
