#include "lib/transfer/download.h"

#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "lib/files/paths.h"
#include "lib/transfer/pieces.h"

namespace fanmill {
namespace {

struct AskedPiece {
  size_t file;
  std::string name;
  size_t size;
};

absl::Status PieceIsLost(std::string_view label) {
  return absl::DataLossError(
      absl::StrCat("the sink has lost a part of ", PathText(label),
                   ": its results were deleted, or its disk is damaged (see fanmill verify)"));
}

}  // namespace

absl::Status Downloader::Files(
    std::span<const pb::FileEntry* const> files,
    absl::FunctionRef<absl::Status(size_t, std::string_view)> write) const {
  StoreLink::Exchange exchange(link_, batch_, watch_);
  std::deque<std::vector<AskedPiece>> asked;  // for each open request
  std::vector<AskedPiece> filling;
  uint64_t filled = 0;
  // Sends the request that is being filled, and waits until at most `open` lack a reply.
  const auto flush = [&](size_t open) -> absl::Status {
    if (!filling.empty()) {
      pb::StoreRequest request;
      for (const AskedPiece& piece : filling) request.mutable_get()->append(piece.name);
      exchange.Send(std::move(request), std::exchange(filled, 0));
      asked.push_back(std::exchange(filling, {}));
    }
    for (; asked.size() > open; asked.pop_front()) {
      absl::StatusOr<pb::StoreReply> reply = exchange.Receive();
      if (!reply.ok()) return reply.status();
      for (int i = 0; const auto& [file, name, size] : asked.front()) {
        std::optional<std::string> bytes;
        if (i < reply->pieces_size())
          bytes = UnpackPiece(std::move(*reply->mutable_pieces(i++)), name, size);
        absl::Status written = bytes ? write(file, *bytes) : PieceIsLost(files[file]->path());
        if (written.ok()) written = watch_({.moved = size});
        if (!written.ok()) return written;
      }
    }
    return absl::OkStatus();
  };
  for (size_t file = 0; file < files.size(); ++file) {
    const pb::Content& content = files[file]->content();
    if (IsInline(content)) {
      if (absl::Status written = write(file, content.name()); !written.ok()) return written;
      continue;
    }
    const absl::StatusOr<std::string> names = Bytes(IndexOf(content), files[file]->path());
    if (!names.ok()) return names.status();
    for (uint64_t piece = 0; piece < PieceCount(content.size()); ++piece) {
      const size_t size = PieceSize(content.size(), piece);
      if (filled + size > kPieceBytesMax) {
        if (absl::Status sent = flush(kStoreRequestsMax); !sent.ok()) return sent;
      }
      filling.push_back({file, std::string(PieceName(*names, piece)), size});
      filled += size;
    }
  }
  return flush(0);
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
