// fanmill prune: drops the results of batches that have ended, or frees the hosts' caches.
#include <unistd.h>

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "batch/options/batch_names.h"
#include "batch/options/old_batches.h"
#include "cli/fleet/prune_caches.h"
#include "lib/client/batch_writer.h"
#include "lib/client/connection.h"
#include "lib/client/result_reader.h"
#include "lib/core/count_text.h"
#include "lib/core/size_text.h"
#include "lib/daemon/flags.h"
#include "lib/flags/checks.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

struct PruneOptions {
  std::vector<std::string> batches;
  bool others = false;
  std::optional<uint64_t> keep;
  std::string owner;  // empty: all
  bool caches = false;
  Duration timeout = Seconds(600);
};

bool IsPrunable(const client::BatchStatus& batch) {
  return batch.ended() && !batch.progress.results_dropped();
}

// Names the other owners that would lose unread results. Returns false if there is none.
absl::StatusOr<bool> NameUnread(client::Cluster& cluster,
                                const std::vector<client::BatchStatus>& batches) {
  if (cluster.connection().HasTicket()) return false;  // The sink refuses it.
  std::map<std::string, RangeSet> by_owner;
  for (const client::BatchStatus& batch : batches) {
    if (!IsPrunable(batch) || IsOwnBatch(cluster, batch.progress)) continue;
    const uint32_t number = batch.progress.batch();
    const absl::StatusOr<pb::ReadReply> reply = client::AskAboutResults(cluster, number);
    if (!reply.ok()) return reply.status();
    if (reply->error().empty() && !reply->is_read())
      by_owner[OwnerText(batch.progress)].Add(number);
  }
  for (const auto& [owner, numbers] : by_owner) {
    Say(absl::StrCat("this deletes unread results of ", owner,
                     numbers.size() == 1 ? ": batch " : ": batches ", NumbersText(numbers)));
  }
  return !by_owner.empty();
}

// Returns true at once unless a user is at the terminal.
bool ConfirmDeletion() {
  if (isatty(STDIN_FILENO) == 0 || isatty(STDERR_FILENO) == 0) return true;
  return Confirm("delete them?");
}

// Returns the ended batches except the newest `keep`, or none if the user objects.
absl::StatusOr<std::vector<NamedBatch>> Older(client::Cluster& cluster, uint64_t keep,
                                              const PruneOptions& wanted) {
  absl::StatusOr<pb::CommandReply> status = cluster.Status();
  if (!status.ok()) return status.status();
  std::vector<client::BatchStatus> ended = client::BatchesOf(*status);
  const absl::StatusOr<OldBatches> old = OldBatches::Read(cluster, *status);
  if (!old.ok()) return old.status();
  for (RangeSet rest = old->WithResults(cluster); !rest.empty();) {
    ended.push_back(old->StatusOf(static_cast<uint32_t>(rest.TakeRun(1).first)));
  }
  const bool only_own = wanted.owner.empty() ? cluster.connection().HasTicket()
                                             : wanted.owner == client::OwnName(cluster);
  const auto ownerless = std::ranges::count_if(ended, [](const client::BatchStatus& batch) {
    return batch.progress.only_phase() && batch.progress.owner().empty();
  });
  if (ownerless > 0 && !wanted.owner.empty()) {
    Say(absl::StrCat("skipping ", CountText(ownerless, "old batch"),
                     " without a known owner; to include them, drop --owner"));
  }
  std::erase_if(ended, [&](const client::BatchStatus& batch) {
    if (!batch.ended()) return true;
    if (only_own) return !IsOwnBatch(cluster, batch.progress);
    return !wanted.owner.empty() && batch.progress.owner() != wanted.owner;
  });
  std::ranges::sort(ended, {}, [](const auto& batch) { return batch.progress.batch(); });
  ended.resize(ended.size() - std::min<uint64_t>(keep, ended.size()));
  const absl::StatusOr<bool> has_unread = NameUnread(cluster, ended);
  if (!has_unread.ok()) return has_unread.status();
  if (*has_unread && !wanted.others) {
    if (wanted.owner.empty())
      Say("to delete only your own results, add: --owner " + client::OwnName(cluster));
    if (!ConfirmDeletion()) ended.clear();
  }
  std::vector<NamedBatch> older;
  older.reserve(ended.size());
  for (const client::BatchStatus& batch : ended)
    older.push_back({batch.progress.batch(), std::nullopt, true});
  return older;
}

// Returns the batches of the command line. FindBatches names the owner of a single one.
absl::StatusOr<std::vector<NamedBatch>> TypedBatches(client::Cluster& cluster,
                                                     const PruneOptions& wanted) {
  std::vector<client::BatchStatus> in_ranges;
  auto batches = FindBatches(cluster, wanted.batches, {.others = wanted.others, .changes = true},
                             [&in_ranges](const client::BatchStatus& batch) {
                               return IsPrunable(in_ranges.emplace_back(batch));
                             });
  if (!batches.ok() || !wanted.others) return batches;
  if (const auto named = NameUnread(cluster, in_ranges); !named.ok()) return named.status();
  return batches;
}

int Prune(const ClusterOptions& options, const PruneOptions& wanted) {
  if (wanted.caches) return PruneCaches(options, wanted.timeout);
  if (wanted.batches.empty() && !wanted.keep.has_value()) {
    return Complain(absl::InvalidArgumentError(
        "prune needs BATCH numbers, or --keep N to keep only the results of the newest N ended "
        "batches, or --caches; to see the batches: fanmill list"));
  }
  auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  const auto batches = wanted.keep.has_value() ? Older(**cluster, *wanted.keep, wanted)
                                               : TypedBatches(**cluster, wanted);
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
      "Delete the results of ended batches, or free the caches.\n\n"
      "The reports of the batches stay available. fanmill up --keep N deletes old results "
      "automatically.\n\n"
      "The command names the other owners whose unread results it deletes. On a terminal, --keep "
      "asks first, unless you pass --others.\n\n"
      "--caches spares the files that tasks use, and all results. It also works after fanmill "
      "down, and exits with 6 if it has missed a host.");
  prune->footer =
      "  fanmill prune 3 4 10-20\n"
      "  fanmill prune --keep 10\n"
      "  fanmill prune --keep 0 --owner alice\n"
      "  fanmill prune --caches";
  Option* batches = AddBatchNames(*prune, options->batches, {.range = true});
  prune->option_group = kGeneralOptions;
  AddOthersFlag(*prune, options->others);
  prune->option_group = kOutputOptions;
  prune->AddOption("--keep", options->keep, "delete the results of all but the newest N batches")
      ->Range(0, UINT32_MAX)
      ->ValueName("N")
      ->Excludes(batches);
  prune
      ->AddOption("--owner", options->owner,
                  "with --keep: count and delete only the batches of this owner")
      ->Check(NotEmpty)
      ->ValueName("NAME")
      ->Default("all owners, or with a ticket its name")
      ->Needs(prune->FindOption("--keep"));
  prune->option_group = kFileOptions;
  Option* caches = prune->AddFlag(
      "--caches", options->caches,
      "delete the unused copies of files and software on this machine and on all hosts");
  caches->Excludes(batches)
      ->Excludes(prune->FindOption("--keep"))
      ->Excludes(prune->FindOption("--owner"));
  prune->option_group = kTimeOptions;
  AddDuration(*prune, "--timeout", options->timeout, Seconds(1),
              "with --caches: wait this long for a host")
      ->Default("10m")
      ->Needs(caches);
  prune->run = [&line, options] { return Prune(line.cluster, *options); };
}

}  // namespace fanmill::cli
