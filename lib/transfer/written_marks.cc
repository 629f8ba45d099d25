#include "lib/transfer/written_marks.h"

#include <fcntl.h>
#include <sys/xattr.h>

#include <algorithm>
#include <cerrno>
#include <optional>

#include "absl/strings/str_cat.h"
#include "lib/journal/crc32c.h"
#include "lib/os/stamp.h"
#include "lib/transfer/parcel.h"
#include "lib/transfer/pieces.h"
#include "lib/transfer/replacer.h"

namespace fanmill {
namespace {

constexpr char kMarkAttribute[] = "user.fanmill";
constexpr size_t kMarkBytes = 12;  // It fits into an inode.
constexpr uint64_t kListedMarksMax = 4'000'000;
// A mark starts with the method by which it describes the bytes.
constexpr char kByHash = 'h';
constexpr char kBySums = 's';

// Returns the size and the checksums of the pieces. It does not read holes.
std::optional<pb::Content> SumsOf(int fd) {
  pb::Content sums;
  sums.set_size(Stamp::Of(fd).size);
  std::string bytes;
  for (uint64_t piece = 0; piece < PieceCount(sums.size()); ++piece) {
    const auto offset = static_cast<off_t>(piece * kPieceBytesMax);
    const off_t data = piece == 0 ? 0 : lseek(fd, offset, SEEK_DATA);
    if (data < 0 && errno == ENXIO) break;
    if (data > offset) piece = static_cast<uint64_t>(data) / kPieceBytesMax;
    if (piece >= PieceCount(sums.size())) return std::nullopt;
    bytes.resize(PieceSize(sums.size(), piece));
    if (!ReadAllAt(fd, bytes, piece * kPieceBytesMax)) return std::nullopt;
    if (bytes.find_first_not_of('\0') != std::string::npos)
      absl::StrAppend(sums.mutable_name(), piece, ":", Crc32c(bytes), " ");
  }
  return sums;
}

std::optional<pb::Content> HashOf(const std::string& path) {
  pb::FileEntry entry;
  const TransferWatch unwatched = [](const TransferNews&) { return absl::OkStatus(); };
  if (!Parcel().AddFile(path, unwatched, entry).ok()) return std::nullopt;
  return entry.content();
}

std::string TextOfMark(char method, const std::string& name, const pb::Content& bytes, Mark mark) {
  const std::string facts =
      absl::StrCat(static_cast<int>(mark), "/", name, "/", bytes.size(), "/", bytes.name());
  return method + Sha256(facts).substr(0, kMarkBytes - 1);
}

}  // namespace

void WrittenMarks::Put(int fd, const std::string& name, const pb::Content& content, Mark mark) {
  const bool is_hashed = IsValid(content);
  const std::optional<pb::Content> bytes = is_hashed ? content : SumsOf(fd);
  if (!bytes) return;
  const std::string text = TextOfMark(is_hashed ? kByHash : kBySums, name, *bytes, mark);
  if (fsetxattr(fd, kMarkAttribute, text.data(), text.size(), 0) == 0 || errno != ENOTSUP) return;
  const std::lock_guard lock(mutex_);
  if (list_.get() < 0) {
    const std::string path = MakeOwnFolder(folder_) + "/written";
    const uint64_t size = Stamp::Of(path).size;
    if (size % kMarkBytes != 0 || size > kListedMarksMax * kMarkBytes) unlink(path.c_str());
    const int flags = O_WRONLY | O_CREAT | O_APPEND | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;
    list_ = FileDescriptor(open(path.c_str(), flags, S_IRUSR | S_IWUSR));
  }
  if (!listed_.contains(text)) WriteAll(list_.get(), text);
}

Mark WrittenMarks::Find(const std::string& path, const std::string& name) {
  const FileDescriptor file(open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
  std::string own(kMarkBytes, '\0');
  const bool has_own = fgetxattr(file.get(), kMarkAttribute, own.data(), own.size()) > 0;
  if (!has_own && (errno != ENOTSUP || !ReadList())) return Mark::kNone;
  for (const char method : {kByHash, kBySums}) {
    if (has_own && own[0] != method) continue;
    const std::optional<pb::Content> bytes = method == kByHash ? HashOf(path) : SumsOf(file.get());
    if (!bytes) break;
    const std::lock_guard lock(mutex_);
    for (const Mark mark : {Mark::kResult, Mark::kUnfinished, Mark::kOfSent}) {
      const std::string text = TextOfMark(method, name, *bytes, mark);
      if (has_own ? text == own : listed_.contains(text)) return mark;
    }
  }
  return Mark::kNone;
}

bool WrittenMarks::ReadList() {
  const std::lock_guard lock(mutex_);
  const std::string path = folder_ + "/.fanmill/written";
  const FileDescriptor file(open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  const uint64_t size = std::min(Stamp::Of(file.get()).size / kMarkBytes, 2 * kListedMarksMax);
  std::string marks(size * kMarkBytes - std::min(size * kMarkBytes, read_bytes_), '\0');
  if (!ReadAllAt(file.get(), marks, read_bytes_)) marks.clear();
  for (size_t at = 0; at < marks.size(); at += kMarkBytes)
    listed_.insert(marks.substr(at, kMarkBytes));
  read_bytes_ += marks.size();
  return !listed_.empty();
}

}  // namespace fanmill
