#include "lib/transfer/download.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/status_macros.h"
#include "lib/files/paths.h"
#include "lib/transfer/pieces.h"

namespace fanmill {
namespace {

constexpr char kListLabel[] = "the list of files";

absl::Status ListIsInvalid() {
  return absl::DataLossError("the list of files is invalid, or has a path that leaves its folder");
}

}  // namespace

absl::Status PieceIsLost(std::string_view label) {
  return absl::DataLossError(
      absl::StrCat("the sink has lost a part of ", PathText(label),
                   ": its results were deleted, or its disk is damaged (see fanmill verify)"));
}

absl::StatusOr<pb::FileList> ListOfBytes(const std::optional<std::string>& bytes) {
  if (!bytes.has_value()) return PieceIsLost(kListLabel);
  std::optional<pb::FileList> list = ParseFileList(*bytes);
  if (!list.has_value()) return ListIsInvalid();
  return *std::move(list);
}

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
  std::vector<pb::Content> contents;
  for (const pb::FileEntry* file : files) contents.push_back(file->content());
  ASSIGN_OR_RETURN(const Texts indexes, Indexes(contents));
  PieceList pieces;
  for (size_t i = 0; i < files.size(); ++i) {
    if (!indexes[i].has_value()) return PieceIsLost(files[i]->path());
    pieces.Add(*files[i], *indexes[i]);
  }
  return pieces;
}

absl::Status Downloader::Pieces(const PieceList& pieces, uint64_t first, WriteBytes write) const {
  return PieceStream(*this, pieces).Read(first, pieces.size(), write);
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
  if (!IsValid(content, kFileListBytesMax)) return ListIsInvalid();
  ASSIGN_OR_RETURN(std::string bytes, Bytes(content, kListLabel));
  return ListOfBytes(std::move(bytes));
}

absl::StatusOr<Downloader::Texts> Downloader::AllBytes(
    std::span<const pb::Content> contents) const {
  Texts texts;
  for (const pb::Content& each : contents) texts.emplace_back(IsInline(each) ? each.name() : "");
  if (std::ranges::all_of(contents, IsInline)) return texts;
  ASSIGN_OR_RETURN(const Texts indexes, Indexes(contents));
  std::vector<pb::FileEntry> files(contents.size());
  PieceList pieces;
  for (size_t i = 0; i < contents.size(); ++i) {
    *files[i].mutable_content() = contents[i];
    pieces.Add(files[i], indexes[i].value_or(""));
  }
  const auto append = [&texts](size_t file, std::string_view bytes) {
    texts[file]->append(bytes);
    return absl::OkStatus();
  };
  PieceStream stream(*this, pieces);
  for (size_t i = 0; i < contents.size(); ++i) {
    const absl::Status read = stream.Read(pieces.FirstOf(i), pieces.FirstOf(i + 1), append);
    if (!read.ok() && !absl::IsDataLoss(read)) return read;
    if (!read.ok() || !indexes[i].has_value()) texts[i].reset();
  }
  return texts;
}

absl::StatusOr<Downloader::Texts> Downloader::Indexes(std::span<const pb::Content> contents) const {
  std::vector<pb::Content> indexes;
  for (const pb::Content& each : contents)
    indexes.push_back(IsInline(each) ? pb::Content() : IndexOf(each));
  return AllBytes(indexes);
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

absl::Status PieceStream::Read(uint64_t first, uint64_t end, WriteBytes write) {
  asked_ = std::max(asked_, first);
  for (uint64_t next = first; next < end; ++next) {
    const auto [file, number, name, size] = pieces_[next];
    ASSIGN_OR_RETURN(pb::Piece piece, Take(next));
    const uint64_t packed = piece.bytes().size();
    const std::optional<std::string> bytes = UnpackPiece(std::move(piece), name, size);
    if (!bytes.has_value()) return PieceIsLost(pieces_.files()[file]->path());
    RETURN_IF_ERROR(write(file, *bytes));
    RETURN_IF_ERROR(watch_({.moved = size, .packed = packed}));
  }
  return absl::OkStatus();
}

bool PieceStream::HasArrived(uint64_t end) {
  if (end > asked_) return false;
  while (!open_.empty() && open_.front().first < end) {
    if (!exchange_.HasReply() || !Receive().ok()) return false;
  }
  return true;
}

void PieceStream::Ask() {
  while (asked_ < pieces_.size() && exchange_.WantsMore()) {
    pb::StoreRequest request;
    const uint64_t first = asked_;
    uint64_t bytes = 0;
    for (; asked_ < pieces_.size() && bytes + pieces_[asked_].size <= kPieceBytesMax; ++asked_) {
      request.mutable_get()->append(pieces_[asked_].name);
      bytes += pieces_[asked_].size;
    }
    exchange_.Send(std::move(request), bytes);
    open_.push_back({first, asked_});
  }
}

// It drops the pieces that the reader has skipped.
absl::StatusOr<pb::Piece> PieceStream::Take(uint64_t piece) {
  while (true) {
    while (!answered_.empty() && answered_.front().end <= piece) answered_.pop_front();
    if (answered_.size() <= 1) Ask();  // Further replies here still take their memory.
    if (!answered_.empty()) break;
    RETURN_IF_ERROR(Receive());
  }
  auto& [first, end, reply] = answered_.front();
  const auto index = static_cast<int>(piece - first);
  return index < reply.pieces_size() ? std::move(*reply.mutable_pieces(index)) : pb::Piece();
}

absl::Status PieceStream::Receive() {
  ASSIGN_OR_RETURN(open_.front().reply, exchange_.Receive());
  answered_.push_back(std::move(open_.front()));
  open_.pop_front();
  const std::string& refusal = answered_.back().reply.error();  // R296
  return refusal.empty() ? absl::OkStatus() : absl::PermissionDeniedError(refusal);
}

}  // namespace fanmill
