#include "worker/files/sent_copy.h"

#include <fcntl.h>

#include <cerrno>

#include "absl/strings/str_cat.h"
#include "lib/files/paths.h"
#include "lib/transfer/listing.h"
#include "lib/transfer/parcel.h"
#include "lib/transfer/partial_file.h"

namespace fanmill {
namespace {

absl::Status SourceHasChanged(const Source& source) {
  return absl::AbortedError(absl::StrCat(PathText(source.entry.path()),
                                         " keeps changing while it is being copied for the task"));
}

}  // namespace

absl::Status SentCopy::Write(const Source& source, const std::string& path, const WorkRoot& root,
                             const TransferWatch& watch) {
  FileDescriptor copy(open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
                           entry.is_executable() ? 0777 : 0666));
  if (copy.get() < 0) return root.Error(errno);
  if (source.kind == Source::Kind::kInEntry) {
    if (!WriteAll(copy.get(), entry.content().name())) return root.Error(errno);
  } else if (source.may_be_moved) {
    const mode_t mode = Stamp::Of(copy.get()).mode;
    copy = FileDescriptor(open(source.path.c_str(), O_RDONLY | O_CLOEXEC));
    if (fchmod(copy.get(), mode) != 0 || rename(source.path.c_str(), path.c_str()) != 0)
      return SourceHasChanged(source);
  } else {
    const FileDescriptor from(open(source.path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
    if (from.get() < 0 && errno != ENOENT && errno != EACCES) return root.Error(errno);
    struct stat status = {};
    if (fstat(from.get(), &status) != 0 || !S_ISREG(status.st_mode))
      return SourceHasChanged(source);
    source_stamp = Stamp(status);
    const bool is_live = source.kind == Source::Kind::kLive;
    if (is_live) {
      source_path = source.path;
      DescribeFile(status, entry);
      entry.mutable_content()->set_size(source_stamp.size);
    } else if (!source.IsUnchanged(source_stamp)) {
      return SourceHasChanged(source);
    }
    if (!CopyBytes(from.get(), copy.get(), watch))
      return errno == ECANCELED ? watch({}) : root.Error(errno);
    const Stamp after = Stamp::Of(from.get());
    const bool is_in_doubt = source.kind == Source::Kind::kOriginal && source.stamp.is_young;
    if (!(is_live ? after.HasDataOf(source_stamp) : source.IsUnchanged(after)) ||
        (is_in_doubt && !HasContent(path, entry.content()))) {
      return SourceHasChanged(source);
    }
  }
  if (entry.mode() != 0) fchmod(copy.get(), entry.mode() | (entry.is_executable() ? 0700 : 0600));
  if (!SetModified(copy.get(), entry.modified_ns())) return root.Error(errno);
  stamp = Stamp::Of(copy.get());
  return stamp.is_young && !is_own && !IsHashed() ? Hash(path, watch) : absl::OkStatus();
}

absl::Status SentCopy::Hash(const std::string& path, const TransferWatch& watch) {
  pb::FileEntry hashed;
  absl::Status read = Parcel().AddFile(path, watch, hashed);
  if (read.ok()) *entry.mutable_content() = hashed.content();
  return read;
}

bool SentCopy::HashFromSource() {
  if (source_path.empty() || IsHashed()) return true;
  const TransferWatch unwatched = [](const TransferNews&) { return absl::OkStatus(); };
  return Stamp::Of(source_path) == source_stamp && Hash(source_path, unwatched).ok();
}

bool SentCopy::HasSentBytes(const std::string& path, const Stamp& now) const {
  if (IsProvenBy(now)) return true;
  if (entry.is_link()) return LinkTargetAt(path) == entry.content().name();
  return S_ISREG(now.mode) &&
         (IsHashed() ? HasContent(path, entry.content()) : now.HasDataOf(stamp));
}

bool SentCopy::KeepsData(const std::string& path, const Stamp& now) {
  if (!now.HasDataOf(stamp)) return false;
  if (now != stamp && !HashFromSource()) return false;  // A task may have restored the time.
  if (!HasSentBytes(path, now)) return false;
  stamp = now;
  return true;
}

// The copy of a deleted file stays in use.
bool SentCopy::IsOutdated(const Source& source) const {
  if (source.kind != Source::Kind::kLive || entry.is_folder()) return false;
  const Stamp now = Stamp::Of(source.path);
  return now.mode != 0 && (now != source_stamp || source_stamp.is_young);
}

}  // namespace fanmill
