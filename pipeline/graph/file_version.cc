#include "pipeline/graph/file_version.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "lib/files/paths.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill::pipeline {
namespace {

constexpr Duration kFileClockTick = Millis(21);
constexpr Duration kCoarseClockTick = Seconds(3);

// Returns for how long a further change may leave the stamp as it is. An editor may restore the
// time of modification, but not the time of the change.
Duration YouthLeft(const Stamp& stamp) {
  const Duration changed = Seconds(stamp.changed_s) + Micros(stamp.changed_ns / 1000);
  return changed + (stamp.changed_ns == 0 ? kCoarseClockTick : kFileClockTick) -
         (Now().time_since_epoch() + UnixOffset());
}

}  // namespace

void StampSum::Add(const std::string& name, const Stamp& stamp) {
  sum += MarkOf(Digest::Of({name, absl::StrCat(stamp.inode, " ", stamp.size, " ", stamp.modified_ns,
                                               " ", stamp.changed_s, " ", stamp.changed_ns)}));
  changed = std::max(changed, Seconds(stamp.changed_s) + Micros(stamp.changed_ns / 1000));
  is_young |= stamp.is_young || YouthLeft(stamp) > Duration{0};
}

Digest FileDigest(const pb::Content& content, bool is_executable) {
  return Digest::Of({absl::StrCat(content.size(), is_executable ? "x" : ""), content.name()});
}

absl::StatusOr<FileVersion> ReadVersion(const std::string& path) {
  Stamp stamp = Stamp::Of(path);
  // A short wait costs less than reading a large file twice.
  if (const Duration wait = YouthLeft(stamp);
      wait > Duration{0} && wait <= kCoarseClockTick && stamp.size >= kLargeFileBytes) {
    WaitFor(wait);
    stamp = Stamp::Of(path);
  }
  stamp.is_young |= YouthLeft(stamp) > Duration{0};
  pb::FileEntry entry;
  const absl::Status read = Parcel().AddFile(
      path, [](const TransferNews&) { return absl::OkStatus(); }, entry);
  if (!read.ok()) return read;

  return FileVersion{stamp, FileDigest(entry.content(), entry.is_executable())};
}

FileVersion PresentVersion(const std::string& path, const FileVersion& known) {
  if (Stamp::Of(path) == known.stamp && !known.stamp.is_young) return known;
  return ReadVersion(path).value_or(FileVersion());
}

uint64_t MarkOf(const Digest& digest, const std::string& link) {
  const Digest whole = link.empty() ? digest : Digest::Of({digest.view(), link});
  uint64_t mark = 0;
  for (const char byte : whole.view().substr(0, sizeof mark))
    mark = mark << 8 | static_cast<uint8_t>(byte);
  return mark | 1;
}

uint64_t MarkOfLink(const std::string& target) { return MarkOf(Digest::Of({"link", target})); }

absl::Status ReadInput(const std::string& folder, const FileAt& file, const TransferWatch& watch,
                       Parcel& parcel, pb::FileEntry& entry) {
  entry.set_is_folder(file.is_folder());
  entry.set_path(file.path.substr(0, file.path.size() - (file.is_folder() ? 1 : 0)));
  if (file.is_folder()) return absl::OkStatus();
  absl::Status read = parcel.AddFile(PathIn(folder, file.path), watch, entry);
  if (!read.ok() || FileDigest(entry.content(), entry.is_executable()) == file.version.digest)
    return read;
  return InputHasChanged(file.path);
}

bool HasVersion(const std::string& path, const FileVersion& version) {
  const Stamp now = Stamp::Of(path);
  if (now == version.stamp && !version.stamp.is_young) return true;
  return now.size == version.stamp.size &&
         ReadVersion(path).value_or(FileVersion()).digest == version.digest;
}

absl::Status InputHasChanged(const std::string& path) {
  return absl::InvalidArgumentError(PathText(path) +
                                    " has changed during the run; run the pipeline again");
}

}  // namespace fanmill::pipeline
