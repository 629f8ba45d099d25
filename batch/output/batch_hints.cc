#include "batch/output/batch_hints.h"

#include <algorithm>
#include <utility>

#include "batch/options/own_command.h"
#include "lib/client/connection.h"
#include "lib/client/value_reader.h"

namespace fanmill::cli {

void BatchHints::Add(const client::Result& result, std::optional<std::string> payload) {
  if (result.status != pb::CANCELLED) samples_.push_back({SampleOf(result), std::move(payload)});
}

std::vector<Problem> BatchHints::List(client::Cluster& cluster, uint32_t batch,
                                      const pb::Spec* known, OptionName name_of) const {
  if (samples_.empty()) return {};
  client::ValueReader values(cluster, batch);
  absl::StatusOr<pb::Spec> spec = known != nullptr ? *known : values.ReadSpec();
  // Only its pipeline knows the inputs and the keys of a stage.
  if (!spec.ok() || spec->group() != 0) return {};
  // Only the submitter is known to reach the remote folders.
  if (known == nullptr && spec->has_files()) spec->mutable_files()->clear_remote();
  std::optional<client::WorkerFacts> workers;
  if (cluster.connection().options().inside == nullptr) workers.emplace(cluster);
  std::vector<Problem> hints;
  for (const Sample& sample : samples_) {
    const uint64_t task = sample.result.task;
    const std::string payload =
        sample.payload.value_or(values.has_read(task) ? values.Of(task).value_or("") : "");
    const pb::Spec own = WithOwnCommand(*spec, payload);
    for (Problem& hint :
         HintsFor({own, payload, sample.result, workers ? &*workers : nullptr, name_of})) {
      if (std::ranges::count(hints, hint.cause, &Problem::cause) == 0)
        hints.push_back(std::move(hint));
    }
  }
  return hints;
}

}  // namespace fanmill::cli
