// fanmill status and fanmill list.
#include <algorithm>
#include <optional>

#include "absl/strings/str_cat.h"
#include "cli/base/command.h"
#include "cli/base/stdout.h"
#include "cli/batch/status_json.h"
#include "cli/batch/tables.h"
#include "cli/fleet/slurm/fleet_slurm.h"
#include "cli/output/follow.h"
#include "cli/output/worker_hosts.h"

namespace fanmill::cli {
namespace {

// Of those that have ended, below the members; list shows more.
constexpr size_t kEndedShownMax = 10;
// `status` has to work while the sink is down.
constexpr Duration kCausesPatience = Seconds(1);

// Batches come in the order of their numbers. Returns how many were left out.
size_t LeaveOutOldEnded(std::vector<client::BatchStatus>& batches) {
  const auto ended =
      static_cast<size_t>(std::ranges::count_if(batches, &client::BatchStatus::ended));
  size_t left_out = ended - std::min(ended, kEndedShownMax);
  const size_t all = left_out;
  std::erase_if(batches, [&](const client::BatchStatus& batch) {
    return batch.ended() && left_out > 0 && left_out-- > 0;
  });
  return all;
}

std::string BatchTableFor(const ClusterOptions& options, std::vector<client::BatchStatus> batches) {
  for (client::BatchStatus& batch : batches) {
    batch.progress.set_waiting(WaitingInFleet(options.controller, batch.progress));
  }
  return BatchTable(batches);
}

int List(const ClusterOptions& options, bool json) {
  auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  const absl::StatusOr<pb::CommandReply> status = (*cluster)->Status();
  if (!status.ok()) return Complain(status.status());
  return PrintOut(json ? BatchLines(*status) : BatchTableFor(options, client::BatchesOf(*status)));
}

int Status(const ClusterOptions& options, bool json) {
  auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  absl::StatusOr<pb::CommandReply> status = (*cluster)->Status();
  const std::optional<fleet::FleetView> view =
      fleet::ViewOwnFleet(options.controller, status.ok() ? &status->members() : nullptr);
  if (!status.ok()) {
    const int code = Complain(status.status());
    if (!view.has_value()) return code;
    for (const fleet::FleetProblem& problem : view->problems) Say(ProblemText(problem));
    return code;
  }
  const std::string slurm = SlurmStatus(options.controller);
  if (json) return PrintOut(StatusLine(*status, slurm, SlurmReportOf(options.controller), view));
  std::vector<client::BatchStatus> batches = client::BatchesOf(*status);
  const size_t left_out = LeaveOutOldEnded(batches);
  std::string text = absl::StrCat(MemberTable(*status), DurabilityLine(status->durability()),
                                  SlurmLines(slurm), view.has_value() ? FleetLines(*view) : "",
                                  "\n", BatchTableFor(options, batches));
  if (left_out > 0) {
    absl::StrAppend(&text, "to see all ended batches (", left_out, " more): fanmill list\n");
  }
  return PrintOut(text);
}

int StatusOfBatch(const ClusterOptions& options, uint32_t number, bool json) {
  auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  const absl::StatusOr<pb::CommandReply> status = (*cluster)->Status(number);
  if (!status.ok()) return Complain(status.status());
  std::optional<std::vector<FailureCause>> causes = std::vector<FailureCause>();
  if (std::ranges::any_of(status->batches(), [](const pb::BatchProgress& batch) {
        return batch.failed() > 0 || batch.retried() > 0;
      })) {
    (*cluster)->SetPatience(kCausesPatience);
    causes = ReadCauses(**cluster, number);
  }
  if (json) return PrintOut(BatchLines(*status, causes.has_value() ? &*causes : nullptr));
  std::string text = BatchTableFor(options, client::BatchesOf(*status));
  if (!causes.has_value()) return PrintOut(text);
  WorkerHosts hosts;
  const size_t shown = std::min(causes->size(), kFailuresShownMax);
  for (size_t i = 0; i < shown; ++i) {
    absl::StrAppend(&text, "        ", CauseLine((*causes)[i], HostWords(hosts)), "\n");
  }
  if (shown < causes->size()) {
    absl::StrAppend(&text, "        to see all ", causes->size(), " causes: fanmill status ",
                    number, " --json\n");
  }
  return PrintOut(text);
}

}  // namespace

void AddStatus(CommandSpec& app, CommandLine& line) {
  struct Options {
    uint32_t batch = 0;
    bool json = false;
  };
  auto options = std::make_shared<Options>();
  CommandSpec* status = app.AddSubcommand(
      "status",
      "Show the processes and batches of the cluster.\n\n"
      "If a batch makes no progress, the command shows what it is waiting for. For a cluster of "
      "fanmill up, it also shows the hosts without a worker, and each restart.");
  AddBatchNumber(*status, options->batch)->text =
      "show only the batch with this number, and the causes of its failures";
  status->option_group = kOutputOptions;
  status->AddFlag("--json", options->json, "print the status as JSON");
  status->footer =
      "  fanmill status\n"
      "  fanmill status 3";
  status->run = [&line, options] {
    return options->batch == 0 ? Status(line.cluster, options->json)
                               : StatusOfBatch(line.cluster, options->batch, options->json);
  };
}

void AddList(CommandSpec& app, CommandLine& line) {
  auto json = std::make_shared<bool>(false);
  CommandSpec* list = app.AddSubcommand(
      "list",
      "List the batches.\n\n"
      "The list contains the running batches and the newest of those that have ended.");
  list->option_group = kOutputOptions;
  list->AddFlag("--json", *json, "print a JSON object for each batch");
  list->footer =
      "  fanmill list\n"
      "  fanmill list | awk '$2 == \"running\" {print $1}'\n"
      "  fanmill list --json | jq 'select(.ended | not) | .batch'";
  list->run = [&line, json] { return List(line.cluster, *json); };
}

}  // namespace fanmill::cli
