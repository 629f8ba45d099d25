// The commands that only look: list, status, wait, report.
#include <algorithm>
#include <functional>
#include <optional>

#include "absl/strings/str_cat.h"
#include "cli/base/batch_options.h"
#include "cli/base/command.h"
#include "cli/base/stdout.h"
#include "cli/batch/status_json.h"
#include "cli/batch/tables.h"
#include "cli/fleet/slurm/fleet_slurm.h"
#include "cli/output/follow.h"
#include "cli/output/text_file.h"
#include "cli/output/worker_hosts.h"
#include "cli/page/html_report.h"
#include "lib/client/await.h"
#include "lib/os/clock.h"

namespace fanmill::cli {
namespace {

// Of those that have ended, below the members; list shows more.
constexpr size_t kEndedShownMax = 10;
// `status` has to work while the sink is down.
constexpr Duration kCausesPatience = Seconds(1);

// Batches come in the order of their numbers. Returns how many were left out.
size_t LeaveOutOldEnded(std::vector<client::BatchStatus>& batches) {
  const auto has_ended = [](const client::BatchStatus& batch) { return batch.ended; };
  const auto ended = static_cast<size_t>(std::ranges::count_if(batches, has_ended));
  size_t left_out = ended - std::min(ended, kEndedShownMax);
  const size_t all = left_out;
  std::erase_if(batches, [&](const client::BatchStatus& batch) {
    return batch.ended && left_out > 0 && left_out-- > 0;
  });
  return all;
}

std::string BatchTableFor(const ClusterOptions& options, std::vector<client::BatchStatus> batches) {
  for (client::BatchStatus& batch : batches) {
    batch.waiting = WaitingInFleet(options.controller, batch.waiting);
  }
  return BatchTable(batches);
}

int List(const ClusterOptions& options, bool json) {
  auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  const absl::StatusOr<client::ClusterStatus> status = (*cluster)->Status();
  if (!status.ok()) return Complain(status.status());
  return PrintOut(json ? BatchLines(*status) : BatchTableFor(options, status->batches));
}

int Status(const ClusterOptions& options, bool json) {
  auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  absl::StatusOr<client::ClusterStatus> status = (*cluster)->Status();
  const std::optional<fleet::FleetView> view =
      fleet::ViewOwnFleet(options.controller, status.ok() ? &status->members : nullptr);
  if (!status.ok()) {
    const int code = Complain(status.status());
    if (!view.has_value()) return code;
    for (const fleet::FleetProblem& problem : view->problems) Say(ProblemText(problem));
    return code;
  }
  const std::string slurm = SlurmStatus(options.controller);
  if (json) return PrintOut(StatusLine(*status, slurm, SlurmReportOf(options.controller), view));
  const size_t left_out = LeaveOutOldEnded(status->batches);
  std::string text = absl::StrCat(MemberTable(status->members), DurabilityLine(status->durability),
                                  SlurmLines(slurm), view.has_value() ? FleetLines(*view) : "",
                                  "\n", BatchTableFor(options, status->batches));
  if (left_out > 0) {
    absl::StrAppend(&text, "to see all ended batches (", left_out, " more): fanmill list\n");
  }
  return PrintOut(text);
}

TaskWords HostWords(WorkerHosts& hosts) {
  TaskWords words;
  words.host = [&hosts](const client::Result& result) { return hosts.Of(result); };
  return words;
}

int StatusOfBatch(const ClusterOptions& options, uint32_t number, bool json) {
  auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  const absl::StatusOr<client::ClusterStatus> status = (*cluster)->Status(number);
  if (!status.ok()) return Complain(status.status());
  std::optional<std::vector<FailureCause>> causes = std::vector<FailureCause>();
  if (std::ranges::any_of(status->batches, [](const client::BatchStatus& batch) {
        return batch.failed > 0 || batch.retried > 0;
      })) {
    (*cluster)->SetPatience(kCausesPatience);
    causes = ReadCauses(**cluster, number);
  }
  if (json) return PrintOut(BatchLines(*status, causes.has_value() ? &*causes : nullptr));
  std::string text = BatchTableFor(options, status->batches);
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

// What came of the tasks; which of them failed and why stands in their results.
Followed OutcomeOf(client::Cluster& cluster, const client::BatchStatus& batch) {
  Followed outcome;
  outcome.end = {batch.phase == "cancelled", batch.ok, batch.failed, batch.cancelled};
  outcome.deleted = batch.results_dropped;
  if (batch.failed == 0) return outcome;
  WorkerHosts hosts;
  hosts.Use(cluster, batch.batch);
  if (outcome.deleted) {
    const auto causes = ReadCauses(cluster, batch.batch);
    if (causes.has_value()) outcome.failures.UseCauses(*causes, HostWords(hosts));
    return outcome;
  }
  Output nothing(HostWords(hosts));
  absl::StatusOr<Followed> followed =
      Follow(cluster, batch.batch, nothing,
             {.stop = [] { return SignalSeen() != 0; }, .only_failed = true});
  return followed.ok() && followed->ended ? *followed : outcome;
}

int AwaitBatch(client::Cluster& cluster, uint32_t batch, Instant deadline,
               const std::string& timeout_text, SlurmNotices& slurm, const Reword& reword) {
  const auto stop = [deadline, &slurm] {
    slurm.Update();
    return SignalSeen() != 0 || Now() >= deadline;
  };
  absl::StatusOr<client::BatchStatus> status = AwaitEnd(cluster, batch, stop, reword);
  if (!status.ok()) return Complain(status.status());
  if (status->ended) {
    SaySetAside(*status);
    return Conclude(batch, OutcomeOf(cluster, *status));
  }
  if (SignalSeen() != 0) return kExitSignalBase + SignalSeen();
  return Complain(absl::DeadlineExceededError(
      absl::StrCat("batch ", batch, " did not end within ", timeout_text, "; it continues")));
}

// The exit code is the first that is not 0.
int Wait(const ClusterOptions& options, const std::vector<uint32_t>& batches,
         const std::string& timeout_text) {
  absl::StatusOr<std::optional<Duration>> timeout = DurationOption("--timeout", timeout_text);
  if (!timeout.ok()) return Complain(timeout.status());
  WatchSignals();
  auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  if (absl::Status listens = (*cluster)->Listen(); !listens.ok()) return Complain(listens);
  const Instant deadline = timeout->has_value() ? After(Now(), **timeout) : kNever;
  SlurmNotices slurm(options.controller);
  const Reword reword = std::bind_front(WaitingInFleet, options.controller);
  int code = kExitOk;
  for (const uint32_t batch : batches) {
    const int of_batch = AwaitBatch(**cluster, batch, deadline, timeout_text, slurm, reword);
    if (of_batch > kExitSignalBase) return of_batch;  // else others would seem to have ended
    if (code == kExitOk) code = of_batch;
  }
  return code;
}

int WritePage(client::Cluster& cluster, uint32_t batch, const std::string& path) {
  const absl::StatusOr<std::string> page = HtmlReport(cluster, batch);
  if (!page.ok()) return Complain(page.status());
  absl::StatusOr<TextFile> file = TextFile::CreatePrivate(path);
  absl::Status written = file.ok() ? file->Append(*page) : file.status();
  if (written.ok()) written = file->Flush();
  return written.ok() ? kExitOk : Complain(written);
}

int Report(const ClusterOptions& options, uint32_t batch, bool json, const std::string& html) {
  auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  absl::StatusOr<client::Report> report = client::AwaitReport(**cluster, batch);
  if (!report.ok()) return Complain(report.status());
  if (!report->complete) {
    Say(absl::StrCat("batch ", batch,
                     !report->ended  ? " has not ended yet; this is the report so far"
                     : report->final ? ": timing data from some workers is missing"
                                     : ": timing data from some workers has not arrived yet"));
    // Such as the sink, which knows the figures.
    const absl::StatusOr<client::ClusterStatus> status = (*cluster)->Status(batch);
    const bool waits = status.ok() && !status->batches.empty() && !report->ended;
    if (waits) SayWaiting(batch, WaitingInFleet(options.controller, status->batches[0].waiting));
  }
  if (!html.empty()) return WritePage(**cluster, batch, html);
  return PrintOut(json ? report->json : report->text);
}

struct InspectOptions {
  std::vector<uint32_t> batches;
  uint32_t batch = 0;
  bool json = false;
  std::string timeout;
  std::string html;
};

void AddReport(CommandSpec& app, CommandLine& line,
               const std::shared_ptr<InspectOptions>& options) {
  CommandSpec* report = app.AddSubcommand(
      "report",
      "Show where the time of a batch went.\n\n"
      "Run time and the causes of lost time add up to the time for which the slots were available. "
      "For a batch that is still running, the report covers the time so far.");
  AddBatchNumber(*report, options->batch)->Required();
  report->footer =
      "  fanmill report 3\n"
      "  fanmill report 3 --html report.html\n"
      "  fanmill report 3 --json | jq .efficiency";
  report->option_group = kOutputOptions;
  Option* json = report->AddFlag("--json", options->json, "print the report as JSON");
  report
      ->AddOption("--html", options->html,
                  "write the report to FILE as a web page. Only you can read the file, because it "
                  "contains commands, values and error messages")
      ->Check(NamesFile)
      ->ValueName("FILE")
      ->Excludes(json);
  report->run = [&line, options] {
    return Report(line.cluster, options->batch, options->json, options->html);
  };
}

}  // namespace

void AddInspect(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<InspectOptions>();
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
  CommandSpec* list = app.AddSubcommand(
      "list",
      "List the batches.\n\n"
      "The list contains the running batches and the newest of those that have ended.");
  list->option_group = kOutputOptions;
  list->AddFlag("--json", options->json, "print a JSON object for each batch");
  list->footer =
      "  fanmill list\n"
      "  fanmill list | awk '$2 == \"running\" {print $1}'\n"
      "  fanmill list --json | jq 'select(.ended | not) | .batch'";
  list->run = [&line, options] { return List(line.cluster, options->json); };
  CommandSpec* wait = app.AddSubcommand(
      "wait",
      "Wait until batches end.\n\n"
      "The command also waits through a restart of the controller. With several batches, the exit "
      "code is that of the first one that did not succeed.");
  AddBatchNumbers(*wait, options->batches)->Required();
  AddTimeout(*wait, options->timeout, "stop waiting after this long, with exit code 4");
  wait->footer =
      "  fanmill wait 3 --timeout 1h && fanmill results 3 > all.txt\n\n"
      "Exit codes: 0 all tasks succeeded, 1 a task failed, 2 wrong usage, 3 a batch was cancelled, "
      "4 the timeout expired, 5 the cluster was shut down or does not answer, 128+N ended by "
      "signal N.";
  wait->run = [&line, options] { return Wait(line.cluster, options->batches, options->timeout); };
  AddResults(app, line);
  AddReport(app, line, options);
}

}  // namespace fanmill::cli
