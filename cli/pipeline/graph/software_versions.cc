#include "cli/pipeline/graph/software_versions.h"

#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cli/base/software.h"
#include "cli/pipeline/graph/file_version.h"
#include "lib/files/paths.h"
#include "lib/software/pack.h"

namespace fanmill::pipeline {

PackWatch SoftwareVersions::Times::Watch() {
  return {.on_file = [this](const std::string& path, const Stamp& stamp) {
    sum += stamp.modified_ns;
    if (stamp.modified_ns <= newest_ns) return;
    newest_ns = stamp.modified_ns;
    newest = path;
  }};
}

absl::Status SoftwareVersions::Read(Settings& settings) {
  const auto known = versions_.find(settings.software);
  if (known != versions_.end() &&
      known->second.software.image() == settings.spec.software().image()) {
    const pb::Software own =
        std::exchange(*settings.spec.mutable_software(), known->second.software);
    *settings.spec.mutable_software()->mutable_mounts() = own.mounts();
    return absl::OkStatus();
  }
  Parcel unused;
  Times times;
  absl::Status packed = cli::PackWithProgress(settings.spec, unused, times.Watch());
  if (settings.spec.software().has_files())
    versions_[settings.software] = {settings.spec.software(), times};
  return packed;
}

Words SoftwareVersions::FindChanged(bool in_place) {
  Words changed;
  for (auto& [name, version] : versions_) {
    pb::Software now = version.software;
    Parcel unused;
    Times times;
    version.has_changed = version.has_changed || !PackSoftware(now, unused, times.Watch()).ok() ||
                          (in_place && times.sum != version.times.sum) ||
                          !AreEqual(now.files(), version.software.files());
    if (times.newest_ns > version.times.newest_ns) version.new_file = times.newest;
    if (version.has_changed) changed.push_back(name);
  }
  return changed;
}

absl::Status SoftwareVersions::Check(const Settings& settings) const {
  const auto known = versions_.find(settings.software);
  if (known == versions_.end() || !known->second.has_changed) return absl::OkStatus();
  absl::Status changed = InputHasChanged(known->first);
  if (known->second.new_file.empty()) return changed;
  return {changed.code(),
          absl::StrCat(changed.message(), ". That software includes ",
                       PathText(known->second.new_file), ", which no task may write")};
}

Digest SoftwareDigest(const Settings& settings) {
  const pb::Software& software = settings.spec.software();
  Digest digest =
      software.has_files() ? FileDigest(software.files(), false) : Digest::Of({settings.software});
  for (const std::string& path :
       std::set<std::string>(software.mounts().begin(), software.mounts().end()))
    digest = Digest::Of({digest.view(), path});
  return digest;
}

}  // namespace fanmill::pipeline
