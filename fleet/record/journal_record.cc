#include "fleet/record/journal_record.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "fleet/record/cluster_record.h"
#include "fleet/record/cluster_settings.h"
#include "fleet/record/record_file.h"
#include "lib/command/shell_quote.h"
#include "lib/journal/disk.h"
#include "lib/journal/state_directory.h"
#include "lib/net/own_cluster.h"
#include "lib/os/process.h"

namespace fanmill::fleet {
namespace {

// The lock may be gone too. A server that is about to refuse its start has not mapped this file.
bool HasJournalOpen(const std::string& state, const char* role) {
  return std::ranges::any_of(RecordedProcesses(state), [role](const RecordedProcess& process) {
    return process.name == role && process.Runs() &&
           std::ranges::any_of(
               RecordLines(absl::StrCat("/proc/", process.pid, "/maps")),
               [](const std::string& line) { return absl::StrContains(line, ".db-shm"); });
  });
}

}  // namespace

// Earlier versions have kept journals on Lustre and the like, so only NFS and its kind count.
std::string LocalJournals(const std::string& state, const std::string& cluster) {
  if (DiskAt(state).kind != DiskKind::kNetwork) return "";
  return absl::StrCat(LocalState(state), "/cluster-", cluster);
}

std::string WitnessOfLocalJournals(const std::string& state) {
  return absl::StrCat(state, kWitnessFolder, "/on-", HostName());
}

std::vector<ServerLoss> FindLosses(const std::string& state) {
  constexpr std::pair<const char*, const char*> kServers[] = {
      {"controller", "book"}, {"ventilator", "manifest"}, {"sink", "ledger"}};
  const std::string local = LocalJournals(state, RecordedId(state));
  const std::string& journals = local.empty() ? state : local;
  const std::string folder = local.empty() ? state + kWitnessFolder : WitnessOfLocalJournals(state);
  // Earlier versions and a restore leave no witness, but only a successful start leaves settings.
  const ClusterSettings settings = RecordedSettings(state);
  const bool has_run = settings.workers.has_value() &&
                       (settings.journal_machine.empty() || settings.journal_machine == HostName());
  std::vector<ServerLoss> losses;
  for (const auto& [role, kind] : kServers) {
    const Witness witness(folder, journals, role, kind);
    FileLoss loss = witness.FindLoss(has_run);
    const FileLoss recorded = witness.RecordedLoss();
    if (!loss.exists() && !recorded.exists()) continue;
    const bool serves =
        StateDirectory::IsHeld(absl::StrCat(journals, "/", role)) || HasJournalOpen(state, role);
    if (serves && loss.exists()) loss.kind = FileLoss::Kind::kOpen;
    if (serves && recorded.exists() && (!loss.exists() || recorded.kind == loss.kind))
      loss = recorded;
    if (loss.exists()) losses.push_back({role, witness, std::move(loss)});
  }
  return losses;
}

Problem ProblemOfLosses(const std::string& state, const std::vector<ServerLoss>& losses) {
  Problem problem{"files_lost", losses.front().loss.text};
  for (size_t i = 1; i < losses.size(); ++i)
    absl::StrAppend(&problem.text, ", and the ", losses[i].role, " has lost files too");
  const std::string words = state == OwnState() ? "" : " --state " + ShellQuote(state);
  const bool is_open = HasLoss(losses, FileLoss::Kind::kOpen);
  if (!is_open && !HasLoss(losses, FileLoss::Kind::kJournal)) {
    problem.advice =
        absl::StrCat("restore a backup, or find the damaged batches with fanmill verify", words,
                     ", prune them, and restart the server");
    return problem;
  }
  problem.advice =
      absl::StrCat(is_open ? absl::StrCat("fetch the results that you need while the servers run, "
                                          "and end them with fanmill down",
                                          words, ". Then ")
                           : "",
                   "put the files back, or move the state directory away and use fanmill restore. "
                   "To start without the lost data: fanmill up --accept-loss",
                   words);
  return problem;
}

bool HasLoss(const std::vector<ServerLoss>& losses, FileLoss::Kind kind) {
  return std::ranges::any_of(losses,
                             [kind](const ServerLoss& each) { return each.loss.kind == kind; });
}

}  // namespace fanmill::fleet
