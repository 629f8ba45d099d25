#include "pipeline/graph/versions.h"

#include <algorithm>
#include <cstdint>

namespace fanmill::pipeline {

void Versions::LookAhead() {
  for (auto& [path, file] : record_.files())
    file.was_intact = !record_.folder().IsRemote(path) && StampOf(path) == file.version.stamp;
}

absl::StatusOr<FileVersion> Versions::Of(const std::string& path) {
  Record::File& file = record_.files()[path];
  if (file.is_implied) file.is_implied = file.is_current = false;
  return Find(path, file);
}

absl::StatusOr<FileVersion> Versions::OfImplied(const std::string& path) {
  Record::File& file = record_.files()[path];
  if (!file.is_current && !requested_.contains(path)) file.is_implied = true;
  return Find(path, file);
}

void Versions::ForgetIfChanged(const std::string& path, const Stamp& now) {
  const auto known = record_.files().find(path);
  if (known == record_.files().end()) return;
  Record::File& file = known->second;
  if (file.is_implied && file.version.stamp != now) file.is_current = file.was_intact = false;
}

// The sum takes the place of the folder's own stamp.
Digest Versions::OfFolder(const std::string& path, const StampSum& stamps,
                          absl::FunctionRef<Digest()> read) {
  const std::string name = path + "/";
  Stamp stamp;
  stamp.inode = stamps.sum;
  stamp.mode = S_IFDIR;
  stamp.is_young = stamps.is_young;
  Record::File& file = record_.files()[name];
  if (file.version.stamp != stamp || file.version.stamp.is_young) Set(name, {stamp, read()}, false);
  file.is_implied = file.is_current = true;
  return file.version.digest;
}

absl::StatusOr<FileVersion> Versions::Find(const std::string& path, Record::File& file) {
  file.is_current |= file.was_intact && !has_task_ended_;
  if (file.is_current) return file.version;
  if (requested_.contains(path)) return requested_[path];
  const Stamp now = StampOf(path);
  file.is_current = now == file.version.stamp && !file.version.stamp.is_young && !file.is_fresh;
  if (file.is_current) return file.version;
  if (request_ && now.size >= kLargeFileBytes && !record_.folder().IsRemote(path)) {
    request_(path);
    return requested_[path] = absl::UnavailableError("the file is being hashed");
  }
  absl::StatusOr<FileVersion> version = Read(path, file);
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
  ForgetLabels();
}

Words Versions::FindChanged() {
  ForgetLabels();
  Words changed;
  for (auto& [path, file] : record_.files()) {
    if (!file.is_current || file.is_implied || !MayHaveChanged(path, file)) continue;
    const FileVersion now = Read(path, file).value_or(FileVersion());
    if (!record_.folder().fault().ok()) break;
    if ((file.stage < 0 || record_.folder().IsRemote(path)) && now.digest != file.version.digest)
      changed.push_back(path);
    if (now.stamp.mode != 0 && now.stamp.is_young && file.version.stamp.is_young) continue;
    Set(path, now, file.is_unsynced);
  }
  ForgetLabels();
  std::ranges::sort(changed);
  return changed;
}

// A product in a remote folder keeps its digest as long as its label names the same bytes.
absl::StatusOr<FileVersion> Versions::Read(const std::string& path, Record::File& file) {
  absl::StatusOr<FileVersion> version = record_.folder().ReadVersion(path);
  if (!version.ok()) return version;
  if (NeedsLabel(path, file)) {
    if (Words paths; !std::exchange(has_foreseen_labels_, true)) {
      for (const auto& [name, other] : record_.files()) {
        if (NeedsLabel(name, other)) paths.push_back(name);
      }
      labels_.Foresee(std::move(paths));
    }
    if (labels_.Of(path) == record_.objects().LabelOf(path, file.version.digest))
      version->digest = file.version.digest;
    if (const absl::Status fault = record_.folder().fault(); !fault.ok())
      return absl::InvalidArgumentError(fault.message());
  }
  file.is_fresh = false;
  return version;
}

bool Versions::NeedsLabel(const std::string& path, const Record::File& file) const {
  if (file.stage == Record::kSource || !record_.folder().IsRemote(path)) return false;
  const Stamp now = StampOf(path);
  return S_ISREG(now.mode) && now.size == file.version.stamp.size &&
         (file.is_fresh || now != file.version.stamp) &&
         record_.objects().LabelOf(path, file.version.digest) != 0;
}

// Another copy of the project may replace a remote product, and may delete a temporary one.
bool Versions::MayHaveChanged(const std::string& path, const Record::File& file) const {
  const Stamp& known = file.version.stamp;
  if (file.stage < 0) return known.is_young || StampOf(path) != known;
  if (!record_.folder().IsRemote(path)) return known.is_young && known.size < kLargeFileBytes;
  if (!file.is_claimed || file.is_deleted || file.kind != rows::File::PRODUCT) return false;
  const Stamp now = StampOf(path);
  return now.mode == 0 ? !record_.IsTemporary(file) : file.is_fresh || now != known;
}

void Versions::ForgetLabels() {
  labels_.Forget();
  has_foreseen_labels_ = false;
}

Stamp Versions::StampOf(const std::string& path) const {
  if (record_.folder().IsRemote(path)) return record_.folder().StampOf(path);
  struct stat status = {};
  return fstatat(opened_.get(), path.c_str(), &status, 0) == 0 ? Stamp(status) : Stamp();
}

}  // namespace fanmill::pipeline
