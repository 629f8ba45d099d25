#include "cli/pipeline/graph/versions.h"

#include <algorithm>
#include <cstdint>

namespace fanmill::pipeline {

void Versions::LookAhead() {
  for (auto& [path, file] : record_.files())
    file.was_intact = !record_.folder().IsRemote(path) && StampOf(path) == file.version.stamp;
}

absl::StatusOr<FileVersion> Versions::Of(const std::string& path) {
  Record::File& file = record_.files()[path];
  file.is_current |= file.was_intact && !has_task_ended_;
  if (file.is_current) return file.version;
  if (requested_.contains(path)) return requested_[path];
  const Stamp now = StampOf(path);
  file.is_current = now == file.version.stamp && !file.version.stamp.is_young;
  if (file.is_current) return file.version;
  if (request_ && now.size >= kLargeFileBytes && !record_.folder().IsRemote(path)) {
    request_(path);
    return requested_[path] = absl::UnavailableError("the file is being hashed");
  }
  absl::StatusOr<FileVersion> version = record_.folder().ReadVersion(path);
  if (version.ok()) Set(path, *version, false);
  return version;
}

void Versions::OnRead(const std::string& path, const absl::StatusOr<FileVersion>& version) {
  if (!requested_.contains(path)) return;  // A task has replaced the file meanwhile.
  requested_[path] = version.status();
  if (version.ok()) Set(path, *version, false);
}

bool Versions::IsBeingRead(const std::string& path) const {
  return requested_.contains(path) && absl::IsUnavailable(requested_.at(path));
}

void Versions::Set(const std::string& path, const FileVersion& version, bool is_unsynced) {
  requested_.erase(path);
  Record::File& file = record_.files()[path];
  file.version = version;
  file.is_unsynced = is_unsynced;
  file.is_current = version.stamp.mode != 0;
  file.was_intact = file.is_deleted = false;
  record_.SaveFile(path);
}

void Versions::SetDeleted(const std::string& path, Digest digest) {
  Record::File& file = record_.files()[path];
  file.version = {{}, digest};
  file.is_current = file.is_deleted = true;
}

void Versions::Reset() {
  for (auto& [path, file] : record_.files())
    file.was_intact = file.is_current = file.is_claimed = file.is_deleted = false;
}

Words Versions::FindChanged() {
  Words changed;
  for (auto& [path, file] : record_.files()) {
    const bool is_source = file.stage < 0;

    if (!file.is_current ||
        (!file.version.stamp.is_young && (!is_source || StampOf(path) == file.version.stamp)))
      continue;
    if (!is_source && file.version.stamp.size >= kLargeFileBytes) continue;
    const FileVersion now = record_.folder().ReadVersion(path).value_or(FileVersion());
    if (!record_.folder().fault().ok()) break;
    if (is_source && now.digest != file.version.digest) changed.push_back(path);
    if (now.stamp.mode != 0 && now.stamp.is_young && file.version.stamp.is_young) continue;
    Set(path, now, file.is_unsynced);
  }
  std::ranges::sort(changed);
  return changed;
}

Stamp Versions::StampOf(const std::string& path) const {
  if (record_.folder().IsRemote(path)) return record_.folder().StampOf(path);
  struct stat status = {};
  return fstatat(opened_.get(), path.c_str(), &status, 0) == 0 ? Stamp(status) : Stamp();
}

}  // namespace fanmill::pipeline
