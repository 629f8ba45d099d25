#include "lib/transfer/download.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/files/paths.h"
#include "lib/transfer/pieces.h"

namespace fanmill {
namespace {

absl::Status PieceIsLost(std::string_view label) {
  return absl::DataLossError(
      absl::StrCat("the sink has lost a part of ", PathText(label),
                   ": its results were deleted, or its disk is damaged (see fanmill verify)"));
}

}  // namespace

void PieceList::Add(const pb::FileEntry& file, std::string_view names) {
  files_.push_back(&file);
  firsts_.push_back(size());
  names_ += names;
}

PieceList::Piece PieceList::operator[](uint64_t piece) const {
  const size_t file = std::ranges::upper_bound(firsts_, piece) - firsts_.begin() - 1;
  const uint64_t number = piece - firsts_[file];
  return {file, number, PieceName(names_, piece),
          PieceSize(files_[file]->content().size(), number)};
}

absl::Status Downloader::Files(std::span<const pb::FileEntry* const> files,
                               WriteBytes write) const {
  for (size_t file = 0; file < files.size(); ++file) {
    if (!IsInline(files[file]->content())) continue;
    if (absl::Status written = write(file, files[file]->content().name()); !written.ok())
      return written;
  }
  const absl::StatusOr<PieceList> pieces = PiecesOf(files);
  return pieces.ok() ? Pieces(*pieces, 0, write) : pieces.status();
}

absl::StatusOr<PieceList> Downloader::PiecesOf(std::span<const pb::FileEntry* const> files) const {
  PieceList pieces;
  for (const pb::FileEntry* file : files) {
    const absl::StatusOr<std::string> names =
        IsInline(file->content()) ? std::string() : Bytes(IndexOf(file->content()), file->path());
    if (!names.ok()) return names.status();
    pieces.Add(*file, *names);
  }
  return pieces;
}

absl::Status Downloader::Pieces(const PieceList& pieces, uint64_t first, WriteBytes write) const {
  StoreLink::Exchange exchange(link_, batch_, watch_);
  std::deque<uint64_t> ends;  // of the pieces of each open request
  for (uint64_t next = first, asked = first; next < pieces.size(); ends.pop_front()) {
    while (asked < pieces.size() && exchange.WantsMore()) {
      pb::StoreRequest request;
      uint64_t bytes = 0;
      for (; asked < pieces.size() && bytes + pieces[asked].size <= kPieceBytesMax; ++asked) {
        request.mutable_get()->append(pieces[asked].name);
        bytes += pieces[asked].size;
      }
      exchange.Send(std::move(request), bytes);
      ends.push_back(asked);
    }
    absl::StatusOr<pb::StoreReply> reply = exchange.Receive();
    if (!reply.ok()) return reply.status();
    for (int i = 0; next < ends.front(); ++i, ++next) {
      const auto [file, number, name, size] = pieces[next];
      pb::Piece piece =
          i < reply->pieces_size() ? std::move(*reply->mutable_pieces(i)) : pb::Piece();
      const uint64_t packed = piece.bytes().size();
      const std::optional<std::string> bytes = UnpackPiece(std::move(piece), name, size);
      absl::Status written =
          bytes ? write(file, *bytes) : PieceIsLost(pieces.files()[file]->path());
      if (written.ok()) written = watch_({.moved = size, .packed = packed});
      if (!written.ok()) return written;
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> Downloader::Bytes(const pb::Content& content,
                                              std::string_view label) const {
  if (IsInline(content)) return content.name();
  pb::FileEntry entry;
  entry.set_path(std::string(label));
  *entry.mutable_content() = content;
  const pb::FileEntry* const only = &entry;
  std::string all;
  all.reserve(content.size());
  const absl::Status got = Files({&only, 1}, [&all](size_t, std::string_view bytes) {
    all += bytes;
    return absl::OkStatus();
  });
  if (!got.ok()) return got;
  return all;
}

absl::StatusOr<pb::FileList> Downloader::List(const pb::Content& content) const {
  std::optional<pb::FileList> list;
  if (IsValid(content, kFileListBytesMax)) {
    const absl::StatusOr<std::string> bytes = Bytes(content, "the list of files");
    if (!bytes.ok()) return bytes.status();
    list = ParseFileList(*bytes);
  }
  if (list.has_value()) return *std::move(list);
  return absl::DataLossError("the list of files is invalid, or has a path that leaves its folder");
}

absl::StatusOr<std::string> Downloader::Names(const pb::Content& content,
                                              std::string_view label) const {
  std::string all;
  for (pb::Content level = content; !IsInline(level); level = IndexOf(level)) {
    const absl::StatusOr<std::string> names = Bytes(IndexOf(level), label);
    if (!names.ok()) return names.status();
    all += *names;
  }
  return all;
}

}  // namespace fanmill
