// fanmill share: lets the tickets of colleagues read batches, or takes that back. R297
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "batch/options/batch_names.h"
#include "batch/submit/steering.h"
#include "lib/client/await.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

struct ShareOptions {
  std::vector<std::string> batches;
  bool others = false;
  bool undo = false;
};

int ShareBatch(client::Cluster& cluster, const NamedBatch& named, bool undo) {
  if (!named.from_range) {
    const absl::Status exists = client::StatusOfNew(cluster, named.batch).status();
    if (!exists.ok()) return Complain(exists);
  }
  Steering steering(cluster, named.batch, undo ? pb::SteerBatch::UNSHARE : pb::SteerBatch::SHARE);
  if (const absl::Status asked = steering.Request(); !asked.ok()) return Complain(asked);
  return steering.Await([&] {
    return absl::StrCat("batch ", named.batch,
                        undo ? " is private" : " is shared with all colleagues");
  });
}

// The exit code is the first that is not 0.
int Share(const ClusterOptions& options, const ShareOptions& wanted) {
  WatchSignals();
  const auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  const auto batches =
      FindBatches(**cluster, wanted.batches, {.others = wanted.others, .changes = true},
                  [](const client::BatchStatus& each) { return !each.progress.results_dropped(); });
  if (!batches.ok()) return Complain(batches.status());
  int code = kExitOk;
  for (const NamedBatch& named : *batches) {
    const int of_batch = ShareBatch(**cluster, named, wanted.undo);
    if (SignalSeen() != 0) return kExitSignalBase + SignalSeen();
    if (code == kExitOk) code = of_batch;
  }
  return code;
}

}  // namespace

void AddShare(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<ShareOptions>();
  CommandSpec* share = app.AddSubcommand(
      "share",
      "Let colleagues read your batches.\n\n"
      "Each person with a ticket can then read their commands, values, outputs and files, but not "
      "their variables. A batch may be waiting, running or ended. The change holds when the "
      "command returns, and survives a restart of the cluster.");
  AddBatchNames(*share, options->batches, {.range = true})->Required();
  share->AddFlag("--undo", options->undo, "make the batches private again");
  AddOthersFlag(*share, options->others);
  share->footer =
      "  fanmill share 12\n"
      "  fanmill share 12-20                    # your batches among these\n"
      "  fanmill share --undo last\n\n"
      "Exit codes: 0 success, 2 wrong usage or no such batch, 5 the batch is not yours, is "
      "deleted, "
      "or Fanmill itself failed, 6 the sink's confirmation is missing, 128+N ended by signal N.";
  share->run = [&line, options] { return Share(line.cluster, *options); };
}

}  // namespace fanmill::cli
