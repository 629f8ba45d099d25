#include "pipeline/driver/replacer.h"

#include "lib/transfer/listing.h"

namespace fanmill::pipeline {

TaskReplacer::Old TaskReplacer::Examine(const FileAt& next) {
  const std::string whole = Whole(next.path);
  if (!Exists(whole)) return {};
  const std::string link = LinkTargetAt(whole);
  if (!link.empty() && link == next.link) return {};
  const Record::File file = book_.Look(next.path);
  const Stamp stamp = Stamp::Of(whole);
  const bool takes_file = next.link.empty() && (link.empty() || MarkOfLink(link) != file.written);
  if (takes_file && stamp.mode == 0) return {};  // The user's link names the file's place.
  if (takes_file && S_ISREG(stamp.mode) &&
      (file.written != 0 || stamp.size == next.version.stamp.size)) {
    const FileVersion old = PresentVersion(whole, file.version);
    const bool is_written = old.stamp.mode != 0 && MarkOf(old.digest, link) == file.written;
    if (old.digest == next.version.digest && (link.empty() || is_written)) return {.same = old};
    if (is_written) return {};
  }
  return {.is_in_the_way = true};
}

bool TaskReplacer::MayDelete(const std::string& path) {
  const std::string whole = Whole(path);
  const bool is_file = S_ISREG(Stamp::OfName(AT_FDCWD, whole.c_str()).mode);
  Record::File file = book_.Look(path);
  if (is_file && file.written != 0) file.version = PresentVersion(whole, file.version);
  if (!file.IsWrittenAt(whole)) return false;
  if (is_file) deleted_.push_back({path, file.version});
  return true;
}

bool TaskReplacer::IsLinkOfTask(const std::string& path) {
  const Record::File file = book_.Look(path);
  return file.kind == rows::File::ARRIVING || file.IsWrittenAt(Whole(path));
}

}  // namespace fanmill::pipeline
