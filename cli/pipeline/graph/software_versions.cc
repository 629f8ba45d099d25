#include "cli/pipeline/graph/software_versions.h"

#include "cli/base/software.h"
#include "cli/pipeline/graph/file_version.h"
#include "lib/software/pack.h"

namespace fanmill::pipeline {
namespace {

PackWatch SumTimes(uint64_t& sum) {
  return {.on_file = [&sum](const Stamp& stamp) { sum += stamp.modified_ns; }};
}

}  // namespace

absl::Status SoftwareVersions::Read(Settings& settings) {
  const auto known = versions_.find(settings.software);
  if (known != versions_.end() &&
      known->second.software.image() == settings.spec.software().image()) {
    *settings.spec.mutable_software() = known->second.software;
    return absl::OkStatus();
  }
  Parcel unused;
  uint64_t times = 0;
  absl::Status packed = cli::PackWithProgress(settings.spec, unused, SumTimes(times));
  if (settings.spec.software().has_files())
    versions_[settings.software] = {settings.spec.software(), times};
  return packed;
}

Words SoftwareVersions::FindChanged(bool in_place) {
  Words changed;
  for (auto& [name, version] : versions_) {
    pb::Software now = version.software;
    Parcel unused;
    uint64_t times = 0;
    version.has_changed = version.has_changed || !PackSoftware(now, unused, SumTimes(times)).ok() ||
                          (in_place && times != version.times) ||
                          !AreEqual(now.files(), version.software.files());
    if (version.has_changed) changed.push_back(name);
  }
  return changed;
}

absl::Status SoftwareVersions::Check(const Settings& settings) const {
  const auto known = versions_.find(settings.software);
  return known != versions_.end() && known->second.has_changed ? InputHasChanged(known->first)
                                                               : absl::OkStatus();
}

Digest SoftwareDigest(const Settings& settings) {
  const pb::Software& software = settings.spec.software();
  return software.has_files() ? FileDigest(software.files(), false)
                              : Digest::Of({settings.software});
}

}  // namespace fanmill::pipeline
