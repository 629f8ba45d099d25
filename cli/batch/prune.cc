// fanmill prune: drops the results of batches that have ended.
#include <algorithm>
#include <optional>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/base/command.h"
#include "lib/core/count_text.h"
#include "lib/core/size_text.h"
#include "lib/daemon/flags.h"

namespace fanmill::cli {
namespace {

// Those that ended, but for the newest `keep`.
absl::StatusOr<std::vector<uint32_t>> Older(client::Cluster& cluster, uint64_t keep) {
  absl::StatusOr<pb::CommandReply> status = cluster.Status();
  if (!status.ok()) return status.status();
  std::vector<uint32_t> ended;
  for (const client::BatchStatus& batch : client::BatchesOf(*status)) {
    if (batch.ended()) ended.push_back(batch.progress.batch());
  }
  std::sort(ended.begin(), ended.end());
  ended.resize(ended.size() - std::min<uint64_t>(keep, ended.size()));
  return ended;
}

int Prune(const ClusterOptions& options, std::vector<uint32_t> batches,
          std::optional<uint64_t> keep) {
  if (batches.empty() && !keep.has_value()) {
    return Complain(absl::InvalidArgumentError(
        "prune needs BATCH numbers, or --keep N to keep only the results of the newest N ended "
        "batches; to see the batches: fanmill list"));
  }
  auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  if (keep.has_value()) {
    absl::StatusOr<std::vector<uint32_t>> older = Older(**cluster, *keep);
    if (!older.ok()) return Complain(older.status());
    batches = *std::move(older);
  }
  uint64_t dropped = 0;
  uint64_t bytes = 0;
  for (const uint32_t batch : batches) {
    absl::StatusOr<uint64_t> freed = (*cluster)->Prune(batch);
    if (!freed.ok()) {
      // The sink has let go of it altogether: there is nothing to drop.
      if (keep.has_value() && absl::IsNotFound(freed.status())) continue;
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
  struct Options {
    std::vector<uint32_t> batches;
    std::optional<uint64_t> keep;
  };
  auto options = std::make_shared<Options>();
  CommandSpec* prune = app.AddSubcommand(
      "prune",
      "Delete the results of batches that have ended.\n\n"
      "The reports of the batches stay available. fanmill-sink --keep N deletes old results "
      "automatically.");
  prune->footer =
      "  fanmill prune 3 4 5\n"
      "  fanmill prune --keep 10";
  Option* batches = AddBatchNumbers(*prune, options->batches);
  prune->option_group = kOutputOptions;
  prune->AddOption("--keep", options->keep, "delete the results of all but the newest N batches")
      ->Range(0, UINT32_MAX)
      ->ValueName("N")
      ->Excludes(batches);
  prune->run = [&line, options] { return Prune(line.cluster, options->batches, options->keep); };
}

}  // namespace fanmill::cli
