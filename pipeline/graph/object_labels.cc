#include "pipeline/graph/object_labels.h"

#include <algorithm>
#include <vector>

#include "batch/options/remote.h"
#include "lib/transfer/parallel.h"

namespace fanmill::pipeline {

void ObjectLabels::Foresee(Words paths) {
  std::erase_if(paths,
                [this](const std::string& path) { return !labels_.emplace(path, 0).second; });
  if (paths.empty()) return;
  const ObjectStore& store = folder_.index().store();
  const auto time_of = [this](const std::string& path) { return folder_.StampOf(path).changed_s; };
  const std::string& newest = *std::ranges::max_element(paths, {}, time_of);
  store.AwaitSettled(newest, time_of(newest));
  std::vector<uint64_t> labels(paths.size());
  const auto ask = [&](size_t i, const TransferWatch& watch) {
    const absl::StatusOr<ObjectFacts> facts = store.Stat(paths[i], watch);
    if (facts.ok()) labels[i] = facts->label.content;
    const bool lacks_label =
        absl::IsNotFound(facts.status()) || absl::IsInvalidArgument(facts.status());
    return lacks_label ? absl::OkStatus() : facts.status();
  };
  folder_.Ask([&] { return RunParts(paths.size(), cli::WatchRemoteWork, ask, kRequestsAtOnceMax); })
      .IgnoreError();
  for (size_t i = 0; i < paths.size(); ++i) labels_[paths[i]] = labels[i];
}

uint64_t ObjectLabels::Of(const std::string& path) {
  Foresee({path});
  return labels_[path];
}

}  // namespace fanmill::pipeline
