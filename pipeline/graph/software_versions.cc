#include "pipeline/graph/software_versions.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "batch/options/software.h"
#include "lib/files/paths.h"
#include "lib/software/activation_files.h"
#include "lib/software/members.h"
#include "lib/software/pack.h"
#include "pipeline/graph/file_version.h"

namespace fanmill::pipeline {

PackWatch SoftwareVersions::Times::Watch() {
  return {.on_file = [this](const std::string& path, const Stamp& stamp) {
    sum += stamp.modified_ns;
    if (stamp.modified_ns <= newest_ns) return;
    newest_ns = stamp.modified_ns;
    newest = path;
  }};
}

absl::Status SoftwareVersions::Read(Settings& settings, bool activates) {
  if (!settings.spec.has_software()) return absl::OkStatus();
  const auto known = versions_.find(settings.software);
  if (known != versions_.end() &&
      known->second.software.image() == settings.spec.software().image()) {
    const pb::Software own =
        std::exchange(*settings.spec.mutable_software(), known->second.software);
    *settings.spec.mutable_software()->mutable_mounts() = own.mounts();
    return absl::OkStatus();
  }
  if (activates) SettleEnvironment(settings.spec);
  Version version;
  PackWatch watch = version.times.Watch();
  watch.on_editable = [&version](const Editable& editable) {
    for (const Editable::Package& package : version.editables.emplace_back(editable).packages) {
      for (const auto& file : package.files) version.file_names.emplace(BaseName(file.first));
    }
  };
  Parcel unused;
  absl::Status packed =
      PackSoftware(*settings.spec.mutable_software(), unused, cli::WithProgress(watch));
  version.software = settings.spec.software();
  if (version.software.has_files()) versions_[settings.software] = std::move(version);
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

Digest SoftwareVersions::FirstDigest(const Settings& settings) {
  const auto known = versions_.find(settings.software);
  if (known == versions_.end() || settings.spec.software().folder().empty())
    return SoftwareDigest(settings);
  std::optional<Digest>& digest = known->second.first_digest;
  if (!digest.has_value()) {
    pb::Software software = known->second.software;
    Parcel unused;
    PackSoftware(software, unused, {}, PackFormat::kFirst).IgnoreError();  // The tasks then repeat.
    digest = FileDigest(software.files(), false);
  }
  return *digest;
}

const SentEditables& SoftwareVersions::SentWith(const Graph& graph, NodeId task) {
  const auto known = versions_.find(graph.SettingsOf(task).software);
  if (known == versions_.end() || known->second.editables.empty()) return sent_[{}];
  const Version& version = known->second;
  std::vector<NodeId> inputs;
  bool sends_more = false;
  for (const NodeId parent : graph.dag()[task].parents) {
    if (graph.dag()[parent].type != Vertex::Type::kFiles) continue;
    const Input& input = graph.inputs()[parent];
    if (input.use != Input::Use::kSend) continue;
    const auto [matters, is_new] = matters_.try_emplace({&version, parent});
    if (is_new) {
      matters->second = std::ranges::any_of(input.paths(), [&version](const std::string& path) {
        return version.file_names.contains(BaseName(path));
      });
    }
    if (matters->second) inputs.push_back(parent);
    sends_more |= !matters->second && !std::ranges::all_of(input.paths(), IsModule);
  }
  const auto [found, is_new] = sent_.try_emplace({&version, inputs, sends_more});
  if (!is_new) return found->second;
  NamedFiles sent;
  for (const NodeId input : inputs) {
    for (const std::string& path : graph.inputs()[input].paths())
      sent[path] = JoinPath(graph.pipeline().folder, path);
  }
  return found->second = FindSentEditables(version.editables, sent, sends_more, "the key 'send'");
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
