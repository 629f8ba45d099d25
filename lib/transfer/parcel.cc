#include "lib/transfer/parcel.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <deque>
#include <future>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/files/paths.h"
#include "lib/journal/crc32c.h"
#include "lib/os/file.h"
#include "lib/os/process.h"
#include "lib/transfer/file_fault.h"
#include "lib/transfer/pieces.h"

namespace fanmill {
namespace {

constexpr uint64_t kPiecesPerStripe = 16;
constexpr size_t kStripesAtOnceMax = 4;

// A part of a file that one thread has hashed.
struct Stripe {
  std::string names;
  std::vector<uint32_t> sums;
  std::string last_piece;
  uint64_t bytes = 0;
  std::optional<int> error;  // 0: the file has become shorter
};

Stripe HashStripe(int fd, uint64_t file_size, uint64_t first) {
  Stripe stripe;
  const uint64_t end = std::min(first + kPiecesPerStripe, PieceCount(file_size));
  for (uint64_t piece = first; piece < end && !stripe.error.has_value(); ++piece) {
    stripe.last_piece.resize(PieceSize(file_size, piece));
    if (!ReadAllAt(fd, stripe.last_piece, piece * kPieceBytesMax)) stripe.error = errno;
    stripe.names += Sha256(stripe.last_piece);
    stripe.sums.push_back(Crc32c(stripe.last_piece));
    stripe.bytes += stripe.last_piece.size();
  }
  return stripe;
}

absl::Status CannotRead(const std::string& path, const std::string& why) {
  return absl::InvalidArgumentError(absl::StrCat("cannot read ", PathText(path), ": ", why));
}

// A FIFO in the file's place must not block the call.
FileDescriptor OpenToSend(const std::string& path) {
  return FileDescriptor(open(path.c_str(), O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC));
}

// Reads the file into `item`. Returns false if it has changed meanwhile.
absl::StatusOr<bool> HashFile(const TransferWatch& watch, Parcel::Item& item, struct stat& status) {
  const FileDescriptor file = OpenToSend(item.path);
  if (file.get() < 0 || fstat(file.get(), &status) != 0)
    return CannotRead(item.path, ErrorText(errno));
  if (!S_ISREG(status.st_mode)) return CannotRead(item.path, "it is not a regular file");
  item.size = static_cast<uint64_t>(status.st_size);
  if (item.size > kFileBytesMax)
    return CannotRead(item.path, "it is larger than the limit of 1 TiB");
  const uint64_t pieces = PieceCount(item.size);
  // With both policies, the caller's thread hashes a stripe if no other thread can start.
  const std::launch policy = pieces > kPiecesPerStripe ? std::launch::async | std::launch::deferred
                                                       : std::launch::deferred;
  std::deque<std::future<Stripe>> stripes;
  for (uint64_t next = 0; next < pieces || !stripes.empty(); stripes.pop_front()) {
    for (; next < pieces && stripes.size() < kStripesAtOnceMax; next += kPiecesPerStripe) {
      stripes.push_back(std::async(policy, HashStripe, file.get(), item.size, next));
    }
    Stripe stripe = stripes.front().get();
    if (stripe.error == 0) return false;
    if (stripe.error.has_value()) return CannotRead(item.path, ErrorText(*stripe.error));
    item.names += stripe.names;
    item.sums.insert(item.sums.end(), stripe.sums.begin(), stripe.sums.end());
    if (item.size <= kInlineContentBytesMax) item.text = std::move(stripe.last_piece);
    if (absl::Status goes_on = watch({.hashed = stripe.bytes}); !goes_on.ok()) return goes_on;
  }
  struct stat after = {};
  char beyond = 0;
  return fstat(file.get(), &after) == 0 && ModifiedNs(after) == ModifiedNs(status) &&
         pread(file.get(), &beyond, 1, status.st_size) == 0;
}

}  // namespace

pb::Content Parcel::AddBytes(std::string bytes, bool is_summed) {
  const auto name_of = is_summed ? QuickName : Sha256;
  Item item{bytes.size(), "", "", std::move(bytes)};
  for (uint64_t piece = 0; item.size > kInlineContentBytesMax && piece < PieceCount(item.size);
       ++piece) {
    item.names +=
        name_of(std::string_view(item.text).substr(piece * kPieceBytesMax, kPieceBytesMax));
  }
  return Add(std::move(item));
}

pb::Content Parcel::AddUsualBytes(std::string bytes) {
  const size_t first = items_.size();
  pb::Content content = AddBytes(std::move(bytes));
  for (size_t i = first; i < items_.size(); ++i) items_[i].is_usual = true;
  return content;
}

absl::Status Parcel::AddFile(const std::string& path, const TransferWatch& watch,
                             pb::FileEntry& entry) {
  for (int tries = 0; tries < 2; ++tries) {
    Item item{0, "", path, ""};
    struct stat status = {};
    const absl::StatusOr<bool> is_steady = HashFile(watch, item, status);
    if (!is_steady.ok()) return is_steady.status();
    if (!*is_steady) continue;
    *entry.mutable_content() = Add(std::move(item));
    DescribeFile(status, entry);
    return absl::OkStatus();
  }
  return CannotRead(path, "it keeps changing; send it when it is complete, or send a copy");
}

absl::Status Parcel::AddFiles(const std::string& folder, pb::FileList& list,
                              const TransferWatch& watch) {
  for (pb::FileEntry& entry : *list.mutable_files()) {
    if (entry.is_folder() || entry.has_object()) continue;
    absl::Status added = AddFile(JoinPath(folder, entry.path()), watch, entry);
    if (!added.ok()) return added;
  }
  if (list.ByteSizeLong() <= kFileListBytesMax) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "the list of files has more than 128 MiB; pack them into an archive");
}

pb::Content Parcel::Add(Item item) {
  pb::Content content;
  content.set_size(item.size);
  if (IsInline(content)) {
    content.set_name(std::move(item.text));
    return content;
  }
  bytes_ += item.size;
  items_.push_back(std::move(item));
  content.set_name(AddBytes(items_.back().names).name());
  return content;
}

void DescribeFile(const struct stat& status, pb::FileEntry& entry) {
  entry.set_is_executable((status.st_mode & S_IXUSR) != 0);
  entry.set_mode(status.st_mode & ACCESSPERMS);
  entry.set_modified_ns(ModifiedNs(status));
  entry.set_is_sparse(S_ISREG(status.st_mode) && status.st_blocks * S_BLKSIZE < status.st_size);
}

bool HasContent(const std::string& path, const pb::Content& content) {
  struct stat status = {};
  pb::FileEntry hashed;
  const TransferWatch unwatched = [](const TransferNews&) { return absl::OkStatus(); };
  return stat(path.c_str(), &status) == 0 &&
         static_cast<uint64_t>(status.st_size) == content.size() &&
         Parcel().AddFile(path, unwatched, hashed).ok() && AreEqual(hashed.content(), content);
}

absl::StatusOr<std::string> ReadPiece(const Parcel::Item& item, uint64_t piece) {
  if (item.size == 0) return absl::NotFoundError("the sink no longer has the files");
  if (item.path.empty()) return item.text.substr(piece * kPieceBytesMax, kPieceBytesMax);
  const FileDescriptor file = OpenToSend(item.path);
  std::string bytes(PieceSize(item.size, piece), '\0');
  if (file.get() >= 0 && ReadAllAt(file.get(), bytes, piece * kPieceBytesMax) &&
      (item.sums.empty() ? Sha256(bytes) == PieceName(item.names, piece)
                         : Crc32c(bytes) == item.sums[piece])) {
    return bytes;
  }
  return FileError(FileFault::kChanged,
                   absl::StrCat(PathText(item.path), " has changed while it was being sent; ",
                                "send it when it is complete, or send a copy"));
}

}  // namespace fanmill
