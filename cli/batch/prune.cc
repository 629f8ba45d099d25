// fanmill prune: drops the results of batches that have ended.
#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/base/batch_names.h"
#include "cli/base/command.h"
#include "lib/core/count_text.h"
#include "lib/core/size_text.h"
#include "lib/daemon/flags.h"

namespace fanmill::cli {
namespace {

struct PruneOptions {
  std::vector<std::string> batches;
  bool others = false;
  std::optional<uint64_t> keep;
};

// Those that ended, but for the newest `keep`.
absl::StatusOr<std::vector<NamedBatch>> Older(client::Cluster& cluster, uint64_t keep) {
  absl::StatusOr<pb::CommandReply> status = cluster.Status();
  if (!status.ok()) return status.status();
  std::vector<NamedBatch> ended;
  for (const client::BatchStatus& batch : client::BatchesOf(*status)) {
    if (batch.ended()) ended.push_back({batch.progress.batch(), std::nullopt, true});
  }
  std::ranges::sort(ended, {}, &NamedBatch::batch);
  ended.resize(ended.size() - std::min<uint64_t>(keep, ended.size()));
  return ended;
}

bool IsPrunable(const client::BatchStatus& batch) {
  return batch.ended() && !batch.progress.results_dropped();
}

int Prune(const ClusterOptions& options, const PruneOptions& wanted) {
  if (wanted.batches.empty() && !wanted.keep.has_value()) {
    return Complain(absl::InvalidArgumentError(
        "prune needs BATCH numbers, or --keep N to keep only the results of the newest N ended "
        "batches; to see the batches: fanmill list"));
  }
  auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  const BatchChoice choice = {.others = wanted.others, .changes = true};
  const auto batches = wanted.keep.has_value()
                           ? Older(**cluster, *wanted.keep)
                           : FindBatches(**cluster, wanted.batches, choice, IsPrunable);
  if (!batches.ok()) return Complain(batches.status());
  uint64_t dropped = 0;
  uint64_t bytes = 0;
  for (const NamedBatch& named : *batches) {
    absl::StatusOr<uint64_t> freed = (*cluster)->Prune(named.batch);
    if (!freed.ok()) {
      // The sink has let go of it altogether: there is nothing to drop.
      if (named.from_range && absl::IsNotFound(freed.status())) continue;
      return Complain(freed.status());
    }
    dropped += *freed > 0 ? 1 : 0;
    bytes += *freed;
  }
  Say(absl::StrCat("deleted the results of ", CountText(dropped, "batch"), " (", SizeText(bytes),
                   ")"));
  return kExitOk;
}

}  // namespace

void AddPrune(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<PruneOptions>();
  CommandSpec* prune = app.AddSubcommand(
      "prune",
      "Delete the results of batches that have ended.\n\n"
      "The reports of the batches stay available. fanmill-sink --keep N deletes old results "
      "automatically.");
  prune->footer =
      "  fanmill prune 3 4 10-20\n"
      "  fanmill prune --keep 10";
  Option* batches = AddBatchNames(*prune, options->batches, {.range = true});
  prune->option_group = kGeneralOptions;
  AddOthersFlag(*prune, options->others);
  prune->option_group = kOutputOptions;
  prune->AddOption("--keep", options->keep, "delete the results of all but the newest N batches")
      ->Range(0, UINT32_MAX)
      ->ValueName("N")
      ->Excludes(batches);
  prune->run = [&line, options] { return Prune(line.cluster, *options); };
}

}  // namespace fanmill::cli
